/** A purge on a real file system without a free block. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { worldOn } from "../../support/world.js";

test("I20: a purge works on a full volume, and its repeat names the copy", { skip: whyNoDisk("ext4") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const { client } = await worldOn(cleanup, disk.live);
  const secret = randomBytes(200);
  for (const path of ["env", "copy"]) await client.write(path, secret);
  await client.write("env", "harmless");
  await client.applyRetention();
  for (const revisions of [1n, 0n]) {
    disk.fill("blocks");
    const { revisionsRemoved, remaining } = await client.purge("env", { revision: 1 });
    assert.deepEqual([revisionsRemoved, remaining.map(({ path }) => path)], [revisions, ["copy"]]);
  }
});
