/** What a purge says of the revisions that it was not asked to remove. */
import assert from "node:assert/strict";
import { readdir, readFile, rm } from "node:fs/promises";
import { test } from "node:test";
import type { Purged } from "../../../services/history/purge/purge.js";
import { PurgeNotes } from "../../../services/history/purge/purge-notes.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { mayUseReserve } from "../../../services/volume/reserve/reserve-use.js";
import { type Core, ioError, type Tamper, World } from "../../support/core.js";
import { Edits } from "../deltas/edits.js";
import { FAST, filesWith, purge } from "./fixture.js";

const SECRET = Buffer.from("password=correct-horse-battery");
const DAY_MS = 86_400_000;

const leftOf = ({ remaining }: Purged): string[] => remaining.map(({ path, revision }) => `${path} ${revision}`);
const notesIn = async ({ root }: World): Promise<string[]> =>
  (await readdir(`${root}/.safefile`)).filter((name) => name.startsWith("purged."));

test("a purge names what was made of a small file by edits, and the copies of that", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const edits = new Edits(core);
  await edits.write("env", Buffer.from("before"));
  await edits.append("env", "more");
  await edits.write("env", SECRET);
  await edits.append("env", "user=ada");
  await edits.patch("env", [{ offset: 0, lengthBytes: 1, data: Buffer.from("P") }]);
  await edits.copy("env", "copy");
  await edits.append("copy", "host=db");
  await edits.write("env", Buffer.from("harmless"));
  await edits.append("env", "more");
  for (const more of [{ dryRun: true } as const, {}]) {
    const { remaining, warnings } = await purge(core, "env", { revision: 3, ...more });
    assert.deepEqual(
      [remaining.map(({ path, revision, reason }) => `${path} ${revision} ${reason}`), warnings],
      [["copy 1", "copy 2", "env 4", "env 5"].map((each) => `${each} SHARED_BYTES`), []],
    );
  }
  assert.deepEqual(leftOf(await purge(core, "env", { revision: 3 })), ["copy 1", "copy 2", "env 4", "env 5"]);
  await PurgeNotes.removeOld(core, Date.now() + 6 * DAY_MS);
  assert.equal((await notesIn(world)).length, 1);
  await PurgeNotes.removeOld(core, Date.now() + 8 * DAY_MS);
  const [mark, ...others] = await notesIn(world);
  assert.deepEqual([await readFile(`${world.root}/.safefile/${mark}`, "utf8"), others], ["", []], "no digest stays");
  for (const attempt of ["first", "repeated"]) {
    const { unreached, warnings } = await purge(core, "env", { revision: 3 });
    assert.deepEqual([unreached, String(warnings).includes(`.safefile/${mark}`)], [["history/packs"], true], attempt);
    await PurgeNotes.removeOld(core, Date.now() + 30 * DAY_MS);
  }
  await rm(`${world.root}/.safefile/${mark}`);
  const { unreached, warnings } = await purge(core, "env", { revision: 3 });
  assert.deepEqual([unreached, /copies were not looked for/.test(String(warnings))], [[], true]);
});

test("a purge that is repeated after a failure or a lost answer names the copies, until they are gone", async (t) => {
  const world = await World.start(t);
  let isFailing = false;
  const tamper: Tamper = {
    syncAll: (real) =>
      isFailing && core.history.manifests.known.manifest.offer ? Promise.reject(ioError("EIO")) : real.syncAll(),
  };
  const core: Core = await world.core({ ...FAST, tamper });
  for (const file of ["env", "copy"]) await core.write(file, SECRET);
  await core.remove("env");
  isFailing = true;
  await assert.rejects(purge(core, "env"), /has removed some revisions/);
  isFailing = false;
  // The first of these forgets the path.
  for (const more of [{}, { dryRun: true } as const, {}])
    assert.deepEqual(leftOf(await purge(core, "env", more)), ["copy 1"]);
  await core.remove("copy");
  await purge(core, "copy");
  assert.deepEqual([leftOf(await purge(core, "env")), await notesIn(world)], [[], []]);
  await assert.rejects(purge(core, "env"), /nothing to purge/);
});

/** A volume that has room for a purge's note only in its reserve. */
const NOTES_NEED_RESERVE: Tamper = {
  createWith: (real, name, ...rest) =>
    name.at.includes("purged.") && !mayUseReserve()
      ? Promise.reject(ioError("ENOSPC"))
      : real.createWith(name, ...rest),
};

test("a purge that is repeated on a full volume names the copies, too", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ ...FAST, tamper: NOTES_NEED_RESERVE });
  for (const file of ["env", "copy"]) await core.write(file, SECRET);
  await core.write("env", "harmless");
  for (const attempt of ["first", "repeated"])
    assert.deepEqual(leftOf(await purge(core, "env", { revision: 1 })), ["copy 1"], attempt);
});

test("a repeated purge is not complete if a full volume had room for only a part of its note", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ ...FAST, tamper: NOTES_NEED_RESERVE });
  for (const content of [SECRET, "harmless"]) await core.write("env", content);
  const notes = await PurgeNotes.of(core, { path: "env" as FilePath, revision: 1 });
  await notes.write(Array.from({ length: 2_000 }, (_, at) => [String(at).padStart(32), "SAME_CONTENT"] as const));
  const { unreached, warnings } = await purge(core, "env", { revision: 1 });
  assert.deepEqual(unreached, ["history/packs"]);
  assert.match(String(warnings), /full volume/);
});

test("a repeated purge is not complete if even the reserve had no room for its note", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {
    ...NOTES_NEED_RESERVE,
    async create(real, name, ...rest) {
      const handle = await real.create(name, ...rest);
      const write = async (bytes: Uint8Array) => {
        if (bytes.length > 0) throw ioError("ENOSPC");
      };
      return name.at.includes("purged.") ? Object.assign(handle, { write }) : handle;
    },
  };
  const core = await world.core({ ...FAST, tamper });
  for (const content of ["without a copy", SECRET, "harmless"]) await core.write("env", content);
  await core.write("copy", SECRET);
  assert.deepEqual([(await purge(core, "env", { revision: 1 })).unreached, await notesIn(world)], [[], []]);
  assert.deepEqual(leftOf(await purge(core, "env", { revision: 2 })), ["copy 1"]);
  assert.deepEqual((await purge(core, "env", { revision: 2 })).unreached, ["history/packs"]);
});

test("a purge is not complete while a pack that may have a copy cannot be read", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await core.write("copy", SECRET);
  await core.history.compact();
  const [pack] = (await core.history.manifests.current()).manifest.packs;
  for (const content of [SECRET, "harmless"]) await core.write("env", content);
  await rm(`${world.root}/.safefile/history/packs/${pack?.name}`);
  core.history.packs.emptyCaches();
  const { removed, unreached, warnings } = await purge(core, "env", { revision: 1 });
  assert.deepEqual([removed.revisions, unreached], [1, ["history/packs"]]);
  assert.match(String(warnings), /safefile verify/);
});

test("a purge names the object that a failed attempt to write the content has left", async (t) => {
  const world = await World.start(t);
  let isFailing = false;
  const tamper: Tamper = {
    rename: (real, from, to) =>
      isFailing && to.at.endsWith("env") ? Promise.reject(ioError("EIO")) : real.rename(from, to),
    unlink: (real, name) =>
      isFailing && name.at.includes("objects/") ? Promise.reject(ioError("EIO")) : real.unlink(name),
  };
  const core = await world.core({ ...FAST, tamper });
  const large = Buffer.alloc(2000, SECRET);
  await core.write("env", "before");
  isFailing = true;
  await assert.rejects(core.write("env", large));
  isFailing = false;
  for (const content of [large, "harmless"]) await core.write("env", content);
  const { unreached } = await purge(core, "env", { revision: 2 });
  assert.match(String(unreached), /^objects\//);
  assert.deepEqual(unreached, await filesWith(core, world.root, String(SECRET)));
});
