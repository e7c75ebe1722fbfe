/** A damaged content pack is found, is repaired where a copy exists, and costs only its own revisions. */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { type TestContext, test } from "node:test";
import { storeBytesOf } from "../../../services/history/usage.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ContentCorruptError } from "../../../services/storage/objects/store.js";
import { findingsOf, flip, revisionOf, stored } from "../../integrity/verify/store.js";
import { type Tamper, toWrite, World } from "../../support/core.js";
import { forgetAtOnce, numbersOf, purge } from "../forget/fixture.js";
import { assertTidy, pack, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { contentPacksOf, identitiesOf, LOW, mergeAll, SIZE_BYTES } from "./fixture.js";

const DAMAGES: Readonly<Record<string, (file: string, other: string) => unknown>> = {
  "a bit": (file) => flip(file, SIZE_BYTES / 2),
  "a bit in the directory": (file) => flip(file, -100),
  "cut off": (file) => truncateSync(file, SIZE_BYTES / 2),
  deleted: (file) => rmSync(file),
  "another content": (file, other) => copyFileSync(other, file),
};

async function filled(t: TestContext, pattern: "objects/*/*" | "history/contents/*/*") {
  const world = await World.start(t);
  const core = await world.core(LOW);
  for (const name of ["hit", "other"]) await core.write(name, noise(name, SIZE_BYTES));
  if (pattern !== "objects/*/*") await pack(core);
  const fileOf = (name: string): string =>
    stored(world.root, pattern).find((file) => readFileSync(file).includes(noise(name, SIZE_BYTES).subarray(0, 32)))!;
  return { world, core, hit: fileOf("hit"), other: fileOf("other") };
}

for (const [damage, apply] of Object.entries(DAMAGES)) {
  for (const pattern of ["objects/*/*", "history/contents/*/*"] as const)
    test(`${damage} in ${pattern}: verification names the revision, and repairs it from the live file`, async (t) => {
      const { world, core, hit, other } = await filled(t, pattern);
      const [untouched] = identitiesOf([other]);
      apply(hit, other);
      const shown = async (dryRun: boolean) =>
        (await findingsOf(core, { dryRun })).map(({ path, revision, repaired }) => [path, revision, repaired]);
      assert.deepEqual(await shown(true), [["hit", 1, false]]);
      assert.deepEqual(await shown(false), [["hit", 1, true]]);
      assert.deepEqual(await shown(true), []);
      await pack(core);
      assert((await revisionOf(core, "hit", 1)).equals(noise("hit", SIZE_BYTES)));
      assert(identitiesOf(contentPacksOf(world.root)).includes(untouched!));
      await assertTidy(core);
    });

  test(`${damage}: packing takes the live file in place of its sealed object`, async (t) => {
    const { core, hit, other } = await filled(t, "objects/*/*");
    apply(hit, other);
    await pack(core);
    assert((await revisionOf(core, "hit", 1)).equals(noise("hit", SIZE_BYTES)));
    assert.deepEqual(await findingsOf(core), []);
  });
}

test("a content pack without a copy stays when it is given up, and serves again once it reads", async (t) => {
  const { core, hit } = await filled(t, "history/contents/*/*");
  await core.write("hit", "later");
  const sound = flip(hit, SIZE_BYTES / 2);
  await mergeAll(core);
  await assert.rejects(revisionOf(core, "hit", 1), ContentCorruptError);
  assert.deepEqual(
    (await findingsOf(core)).map(({ path, repaired }) => [path, repaired]),
    [["hit", false]],
  );
  await pack(core);
  const storeBytes = await storeBytesOf(core.volume, (await core.history.manifests.current()).manifest);
  assert(storeBytes > 2 * SIZE_BYTES, `the size of the store, ${storeBytes}, includes the file that was given up`);
  writeFileSync(hit, sound);
  assert.deepEqual(
    (await findingsOf(core)).map(({ path, repaired }) => [path, repaired]),
    [["hit", true]],
  );
  assert((await revisionOf(core, "hit", 1)).equals(noise("hit", SIZE_BYTES)));
});

test("a content pack that was repaired goes, although another one of its pack is given up", async (t) => {
  const { core, hit, other } = await filled(t, "history/contents/*/*");
  await core.write("hit", "later");
  for (const file of [hit, other]) flip(file, SIZE_BYTES / 2);
  assert.deepEqual((await findingsOf(core)).map(({ path, repaired }) => [path, repaired]).sort(), [
    ["hit", false],
    ["other", true],
  ]);
  await pack(core);
  assert.deepEqual([existsSync(hit), existsSync(other)], [true, false]);
  assert((await revisionOf(core, "other", 1)).equals(noise("other", SIZE_BYTES)));
});

for (const pattern of ["objects/*/*", "history/contents/*/*"] as const)
  test(`I4: an overwrite saves the live file first if its revision is damaged in ${pattern}`, async (t) => {
    const { core, hit } = await filled(t, pattern);
    flip(hit, SIZE_BYTES / 2);
    await core.write("hit", "later");
    await findingsOf(core);
    assert((await revisionOf(core, "hit", 1)).equals(noise("hit", SIZE_BYTES)));
  });

test("a merge does not give up a sound copy for a damaged one", async (t) => {
  const { core, hit } = await filled(t, "history/contents/*/*");
  await core.write("twin", noise("hit", SIZE_BYTES)).then(() => pack(core));
  flip(hit, SIZE_BYTES / 2);
  await mergeAll(core);
  assert((await revisionOf(core, "twin", 1)).equals(noise("hit", SIZE_BYTES)));
});

test("a purge reports a content pack that a backup has brought back", async (t) => {
  const { core, hit } = await filled(t, "history/contents/*/*");
  const backup = readFileSync(hit);
  for (const name of ["hit", "other"]) await core.remove(name);
  await purge(core, "hit");
  writeFileSync(hit, backup);
  const { unreached } = await purge(core, "other");
  assert.deepEqual(
    unreached.map((name) => basename(name)),
    [basename(hit)],
  );
});

test("I19: a sealed object from a backup stays while its content pack is missing, and repairs it", async (t) => {
  const { world, core, hit } = await filled(t, "objects/*/*");
  const backup = readFileSync(hit);
  await core.write("hit", "later").then(() => pack(core));
  rmSync(contentPacksOf(world.root).find((file) => readFileSync(file).equals(backup))!);
  writeFileSync(hit, backup);
  await pack(core);
  await findingsOf(core);
  assert((await revisionOf(core, "hit", 1)).equals(noise("hit", SIZE_BYTES)));
});

test("a damaged content pack keeps only the deleted paths of its pack from being forgotten", async (t) => {
  const { core, hit } = await filled(t, "history/contents/*/*");
  const path = "hit" as FilePath;
  const find = async () => (await core.revisions.find(path, 1)).content!;
  const source = { from: "revision", path, revision: 1, sizeBytes: SIZE_BYTES, find } as const;
  await core.changeAll([{ ...toWrite("copy", ""), source }]);
  await core.changeAll([
    { ...toWrite("copy", ""), kind: "APPEND", source: { from: "append", bytes: Buffer.from("more") } },
  ]);
  await pack(core);
  await purge(core, "copy", { revision: 1 });
  await core.write("note", "1");
  for (const name of ["hit", "note"]) await core.remove(name);
  await pack(core);
  flip(hit, SIZE_BYTES / 2);
  await forgetAtOnce(core);
  await prune(core);
  assert.deepEqual(await numbersOf(core, "note"), []);
});

test("a writer whose pack another replica has swept leaves no content pack when it is killed", async (t) => {
  const world = await World.start(t);
  const other = await world.core(LOW);
  let links = 0;
  const killed = Promise.withResolvers<void>();
  const link: Tamper["link"] = async (real, source, target) => {
    if (target.at.includes("/contents/") && ++links === 2) {
      await other.history.manifests.update((now) => ({ ...now, generation: now.generation + 1 }));
      await other.history.maintain("packing", undefined, (run) => run.removeSources());
      await real.link(source, target);
      killed.resolve();
      await new Promise(() => undefined);
    }
    await real.link(source, target);
  };
  const core = await world.core({ ...LOW, tamper: { link } });
  for (const name of ["a", "b"]) await core.write(name, noise(name, SIZE_BYTES));
  await Promise.race([pack(core), killed.promise]);
  assert.equal(contentPacksOf(world.root).length, 1);
  await other.history.maintain("packing", undefined, (run) => run.removeSources());
  assert.deepEqual(contentPacksOf(world.root), []);
});
