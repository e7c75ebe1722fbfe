/** The readers of batches, held against the lookups of single paths, also with damage. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { BlockKind } from "../../services/history/packs/block.js";
import { asHint } from "../../services/model/async/hint.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { capture, plant } from "../capture/engine/fixture.js";
import { flip, revisionOf } from "../integrity/verify/store.js";
import { type Core, World } from "../support/core.js";
import { noise } from "./packs/fixture.js";

const PATHS = Array.from({ length: 600 }, (_, at) => `t/${at % 7}/${at}` as FilePath);

/** All paths in one pack, and every third one again in a second. */
async function site(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core();
  plant(world.root, Object.fromEntries(PATHS.map((path) => [path, path])));
  await capture(core);
  plant(world.root, Object.fromEntries(PATHS.filter((_, at) => at % 3 === 0).map((path) => [path, "later"])));
  await capture(core);
  const heads = await core.archive.headsOf(PATHS);
  const { manifest } = core.archive.manifests.known;
  return { world, core, heads, manifest, fileOf: (name: string) => `${world.root}/.safefile/history/packs/${name}` };
}

const singly = ({ archive }: Core, heads: Awaited<ReturnType<typeof archive.headsOf>>) =>
  Promise.all(heads.map((head) => asHint(archive.changeAt(head!))));

test("a batch reads each record as a single lookup does, and each block once", async (t) => {
  const { world, core, heads, manifest } = await site(t);
  const other = await world.core();
  const files = await Promise.all(manifest.packs.map((pack) => other.archive.packs.file(pack)));
  const reads = files.map((file) => t.mock.method(file, "read").mock);
  const stale = { ...heads[0]!, revision: 1 };
  const found = await other.archive.reader().changes([...heads, undefined, stale]);
  assert.deepEqual(found, [...(await singly(core, heads)), undefined, undefined]);
  assert(found.slice(0, -2).every(Boolean));
  for (const [at, file] of files.entries()) assert(reads[at]!.callCount() <= file.blocksOf(BlockKind.revisions).length);
});

test("I18: damaged blocks of records cost a batch only the records in them", async (t) => {
  const { world, core, heads, manifest, fileOf } = await site(t);
  const pack = manifest.packs[0]!;
  const blocks = (await core.archive.packs.file(pack)).blocksOf(BlockKind.revisions);
  // Parity makes up for one block of its group.
  for (const { offset } of blocks.filter(({ parity }) => parity === blocks[0]!.parity).slice(0, 2))
    flip(fileOf(pack.name), offset + 20);
  const found = await (await world.core()).archive.reader().changes(heads);
  const missing = found.filter((each) => !each).length;
  assert(missing > 0 && missing < PATHS.length / 2, `${missing} are missing`);
  assert.deepEqual(found, await singly(await world.core(), heads));
});

test("H13: a damaged head table gives a batch the same heads, from the packs", async (t) => {
  const { world, heads, manifest, fileOf } = await site(t);
  flip(fileOf(manifest.heads!.at(-1)!.name), 100);
  const { archive } = await world.core();
  const found = await archive.headsOf([...PATHS, "t/none" as FilePath]);
  assert.equal(archive.tables.damageIn(manifest).length, 1);
  const idOf = (head: (typeof found)[number]) => head && [head.path, head.revision, head.operation];
  assert.deepEqual(found.map(idOf), [...heads.map(idOf), undefined]);
});

test("a delta reads again as soon as the pack of its base is back", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const bytes = noise("base", 5000);
  plant(world.root, { a: bytes });
  await capture(core);
  fs.utimesSync(`${world.root}/a`, 1, 1);
  await capture(core);
  const file = `${world.root}/.safefile/history/packs/${core.archive.manifests.known.manifest.packs[0]!.name}`;
  fs.renameSync(file, `${world.root}/away`);
  const other = await world.core();
  await assert.rejects(revisionOf(other, "a", 2));
  fs.renameSync(`${world.root}/away`, file);
  assert(bytes.equals(await revisionOf(other, "a", 2)));
});
