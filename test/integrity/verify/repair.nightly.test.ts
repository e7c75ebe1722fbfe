import assert from "node:assert/strict";
import { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { Packs } from "../../../services/history/packs/packs.js";
import type { VerificationOptions } from "../../../services/integrity/verify/verification.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ContentCorruptError } from "../../../services/storage/objects/store.js";
import { noise, packOf } from "../../history/packs/fixture.js";
import { ioError, refusal, type Tamper, toWrite, World } from "../../support/core.js";
import { findingsOf, flip, revisionOf, SMALL, stored } from "./store.js";

const OLD = noise("old", 3000);
const NEW = noise("new", 3000);

/** A file `a` with two revisions. Only the second has another copy: the live file. */
async function start(t: TestContext, tamper: Tamper = {}) {
  const world = await World.start(t);
  const core = await world.core({ config: SMALL, tamper });
  for (const bytes of [OLD, NEW]) await core.write("a", bytes);
  const verify = async (wanted?: Partial<VerificationOptions>): Promise<string[]> => {
    const findings = await findingsOf(core, wanted);
    return findings
      .map(
        ({ repaired, problem, path, revision }) =>
          `${repaired ? "repaired" : problem} ${path ? `${path}@${revision}` : "file"}`,
      )
      .sort();
  };
  return { world, core, verify, root: world.root };
}

test("an object is repaired from the live file, or from another path's revision, but not in a dry run", async (t) => {
  const { core, verify, root } = await start(t);
  const [first, second] = stored(root, "objects/*/*");
  rmSync(first!);
  flip(second!, 7);
  assert.deepEqual(await verify({ dryRun: true }), ["CORRUPT a@2", "MISSING a@1"]);
  assert.deepEqual(await verify(), ["MISSING a@1", "repaired a@2"]);
  await core.write("ab", OLD);
  await core.remove("ab");
  assert.deepEqual(await verify({ tree: "ab" as FilePath }), []);
  assert.deepEqual(await verify({ tree: "a" as FilePath }), ["repaired a@1"]);
  assert.deepEqual([await verify(), await revisionOf(core, "a", 1), await revisionOf(core, "a", 2)], [[], OLD, NEW]);
  assert.deepEqual(stored(root, "fenced/*.object"), []);
});

test("a pack is repaired as far as there are copies, and the rest once it is back from a backup", async (t) => {
  const { core, verify, root } = await start(t);
  await core.history.compact();
  const [pack] = stored(root, "history/packs/*[0-9]");
  const backup = flip(pack!, 100);
  assert.deepEqual(await verify(), ["CORRUPT a@1", "CORRUPT file", "repaired a@2"]);
  assert.deepEqual(await revisionOf(core, "a", 2), NEW);
  await assert.rejects(revisionOf(core, "a", 1), ContentCorruptError);
  assert.deepEqual(await verify(), ["CORRUPT a@1"]);
  writeFileSync(pack!, backup);
  assert.deepEqual(await verify(), ["repaired a@1"]);
  assert.deepEqual([await verify(), await revisionOf(core, "a", 1)], [[], OLD]);
});

test("a pack is repaired from another pack, and a manifest from its copy", async (t) => {
  const { core, verify, root } = await start(t);
  await core.history.compact();
  const [pack] = stored(root, "history/packs/*[0-9]");
  await core.write("b", OLD);
  await core.remove("b");
  await core.history.compact();
  flip(pack!, 100);
  flip(stored(root, "history/manifests/*")[0]!, 90);
  assert.deepEqual(await verify(), ["repaired a@1", "repaired a@2", "repaired file", "repaired file"]);
  assert.deepEqual([await verify(), await revisionOf(core, "a", 1)], [[], OLD]);
  assert(!stored(root, "history/packs/*[0-9]").includes(pack!));
});

test("a pack with a damaged directory is repaired from its blocks, and one without its key is no damage", async (t) => {
  const { world, core, verify, root } = await start(t);
  // By another replica, so that this one does not have the directory in memory.
  await core.checkpointer.run();
  await (await world.core({ config: SMALL })).history.compact();
  const [pack] = stored(root, "history/packs/*[0-9]");
  flip(pack!, -70);
  assert.deepEqual(await verify(), ["repaired file"]);
  assert.deepEqual([await verify(), await revisionOf(core, "a", 1)], [[], OLD]);
  const ref = await packOf(new Packs(core.volume, { keys: parseKeys("ab".repeat(32)) }), { b: [OLD] });
  await core.history.manifests.update((now) => ({ ...now, packs: [{ ...now.packs[0]!, ...ref }] }));
  await assert.rejects(verify(), /encrypted with a key/);
});

test("changes by other programs are reported and left alone, and are never taken for a copy", async (t) => {
  const { core, verify, root } = await start(t);
  flip(stored(root, "objects/*/*")[1]!, 7);
  for (const path of ["dir/gone", "link", "back"]) await core.write(path, "x");
  await core.remove("back");
  for (const path of ["dir", "link", "a"]) rmSync(`${root}/${path}`, { recursive: true });
  symlinkSync("a", `${root}/link`);
  for (const path of ["a", "back"]) writeFileSync(`${root}/${path}`, OLD);
  const differing = ["a@2", "back@2", "dir/gone@1", "link@1"].map((each) => `LIVE_DIFFERS ${each}`);
  assert.deepEqual(await verify(), ["CORRUPT a@2", ...differing]);
  assert.deepEqual(readFileSync(`${root}/a`), OLD);
});

test("a bad sector is a finding, and the missing object of an aborted change is none", async (t) => {
  let bad = "nothing";
  const { core, verify, root } = await start(t, {
    openRead: (real, name) => (name.at.endsWith(bad) ? Promise.reject(ioError("EIO")) : real.openRead(name)),
    rename: (real, from, to) =>
      to.at.endsWith("/refused") ? Promise.reject(ioError("EACCES")) : real.rename(from, to),
  });
  const objects = stored(root, "objects/*/*");
  await refusal(core.write("refused", noise(1, 3000)));
  for (const object of stored(root, "objects/*/*")) if (!objects.includes(object)) rmSync(object);
  assert.deepEqual(await verify(), []);
  bad = objects[0]!.slice(objects[0]!.lastIndexOf("/"));
  assert.deepEqual(await verify(), ["CORRUPT a@1"]);
});

test("a journal that is gone with its checkpoint is found by the batons", async (t) => {
  const { world, core, root } = await start(t);
  const other = await world.core({ config: SMALL });
  for (const name of stored(root, `{journal,checkpoints}/${core.incarnation.id}`)) rmSync(name, { recursive: true });
  assert.match((await findingsOf(other))[0]?.message ?? "", /record of operation .* is damaged or missing/);
});

test("changes and compactions beside a verification are no findings", async (t) => {
  const { world, core } = await start(t);
  const other = await world.core({ config: SMALL });
  let isBusy = true;
  const change = async (): Promise<void> => {
    for (let round = 0; round < 60; round++) {
      await core.write(`f${round % 2}`, noise(round, round % 3 === 0 ? 100 : 3000));
      if (round % 7 === 0) await core.remove(`f${round % 2}`);
      if (round % 6 === 0) await core.history.compact();
    }
  };
  const changing = change().finally(() => {
    isBusy = false;
  });
  const found = [];
  while (isBusy) found.push(...(await findingsOf(other)), ...(await findingsOf(core)));
  await changing;
  assert.deepEqual(found, []);
});

test("the verification of a small tree looks its paths up in a large pack, and finds their damage", async (t) => {
  const { core, verify, root } = await start(t);
  await core.changeAll(
    Array.from({ length: 100 }, (_, at) => toWrite(`${"long".repeat(60)}/${"er".repeat(120)}${at}`, "")),
  );
  await core.history.compact({ mergeAll: true });
  const scans = t.mock.method(Packs.prototype, "storedBatches");
  const wanted = { tree: "a" as FilePath, dryRun: true };
  assert.deepEqual(await verify(wanted), []);
  const [pack = ""] = stored(root, `history/packs/${core.history.manifests.known.manifest.packs[0]?.name}`);
  flip(pack, readFileSync(pack).indexOf(OLD.subarray(100, 132)));
  assert((await verify(wanted)).includes("CORRUPT a@1"));
  assert.equal(scans.mock.callCount(), 0);
});
