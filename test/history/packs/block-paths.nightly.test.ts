import assert from "node:assert/strict";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { PackFile } from "../../../services/history/packs/pack-file.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { CACHES } from "../../../services/memory/consumers.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { packFixture, packOf } from "./fixture.js";

test("a pack reads each block once at most for paths that it lacks, also when its table outgrows the cache", async (t) => {
  const packs = new Packs((await packFixture(t)).volume);
  const pathOf = (at: number) => `${at}/${"long/".repeat(700)}file` as FilePath;
  // The entry of a path and that of its change each hold the name. This makes twice what the cache takes.
  const count = Math.ceil(CACHES.packTables.limit / pathOf(0).length);
  const paths = Array.from({ length: count }, (_, at) => pathOf(at));
  const ref = await packOf(packs, Object.fromEntries(paths.map((path) => [path, [Buffer.from("x")]])));
  const blocks = (await packs.file(ref)).blocksOf(BlockKind.revisions).length;

  const read = t.mock.method(PackFile.prototype, "read");
  for (let at = 0; at < 5 * blocks; at++) assert.deepEqual(await packs.ranges(ref, pathOf(count + at)), []);
  assert(read.mock.callCount() <= blocks, `${read.mock.callCount()} reads of ${blocks} blocks`);
  read.mock.restore();
  for (const path of paths) assert.equal((await packs.ranges(ref, path))[0]?.last, 1, path.slice(0, 8));
});
