import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import test from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";

test("health tells of a full volume and of a lost manifest, and the replica stays serving", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const redis = [(await startRedis({ cleanup })).url];
  const { client } = connect(
    cleanup,
    await startReplica({ cleanup, volume: disk.live, redis, config: { heartbeatMs: 200 } }),
  );
  const expect = (takesChanges: boolean, storeReads: boolean) =>
    eventually(async () =>
      assert.deepEqual(await client.health(), { serving: true, takesChanges, storeReads, published: true }),
    );
  await client.write("a", "x");
  await client.snapshots.create("", "first");
  disk.fill("blocks");
  await expect(false, true);
  disk.empty();
  await expect(true, true);
  renameSync(`${disk.live}/.safefile/history`, `${disk.live}/.safefile/away`);
  await expect(false, false);
});
