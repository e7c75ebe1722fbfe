import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { plant } from "./engine/fixture.js";

test("the snapshots of snapper are skipped, and no path leads into them", { skip: whyNoDisk("btrfs") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "btrfs").live;
  execFileSync("btrfs", ["subvolume", "create", `${volume}/.snapshots`]);
  plant(volume, { ".snapshots/1/secret": "old", "plain/.snapshots/a": "kept" });
  const redis = await startRedis({ cleanup });
  const replica = await startReplica({ cleanup, volume, redis: [redis.url] });
  const { stdout, stderr } = await exitsWith(0, ["capture", "."], { address: replica.address });
  assert.match(stdout + stderr, /skipped +\.snapshots holds the snapshots/);
  const { client } = connect(cleanup, replica);
  assert.equal((await client.stat("plain/.snapshots/a")).revision, 1n);
  await assert.rejects(client.read(".snapshots/1/secret"), { reason: "PATH_INVALID" });
  await assert.rejects(client.write(".snapshots/1/secret", "new"), { reason: "PATH_INVALID" });
});
