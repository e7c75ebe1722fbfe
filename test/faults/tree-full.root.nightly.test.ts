import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { manyIn, plant, shown, write } from "../trees/fixture.js";

const MIB = 1024 * 1024;
const skip = process.getuid?.() !== 0 && "mounting needs root";

test("I11/I20: a large transaction that does not fit leaves the room free, and one that deletes needs none", {
  skip,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, local, redis] = await Promise.all([tempVolume(cleanup), tempVolume(cleanup), startRedis({ cleanup })]);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=64m", "tmpfs", volume]);
  cleanup.defer(() => void execFileSync("umount", ["--lazy", volume]));
  const replica = await startReplica({ cleanup, volume, redis: [redis.url] });
  const { client } = connect(cleanup, replica);
  await client.changeTree(Object.entries(manyIn("many", 1_001)).map(([name, text]) => write(name, text)));

  await assert.rejects(client.changeTree([write("huge", randomBytes(65 * MIB))]), { reason: "VOLUME_FULL" });
  // It fits twice, but not three times.
  await plant(local, Object.fromEntries(Array.from({ length: 9 }, (_, at) => [at, randomBytes(2 * MIB)])));
  const put = await safefile(["put", "-r", local, "put", "--in-batches"], { address: replica.address });
  assert.equal(put.code, 0, put.stderr);
  assert.match(put.stderr, /each file is written by itself/);
  assert.deepEqual(await shown(volume, "put"), await shown(local, ""));

  await assert.rejects(plant(volume, { filler: randomBytes(64 * MIB) }), { code: "ENOSPC" });
  await client.remove("many", { recursive: true });
  assert(!(await readdir(volume)).includes("many"));
});
