/** A replica starts no new volume in a directory from which Redis has seen one served. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

/** A volume with the file `order` has been served from `volume`, which is now empty. */
async function unmounted(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const [top, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup, appendonly: true })]);
  const volume = `${top}/data`;
  const start = (at = volume, config = {}) => startReplica({ cleanup, volume: at, redis: [redis.url], config });
  /** Starts a replica, creates `order` through it, and stops it. */
  const createOrder = async (at = volume, config = {}) => {
    const replica = await start(at, config);
    await connect(cleanup, replica).client.write("order", Buffer.from("x"), { ifRevision: 0n });
    await replica.stop();
  };
  mkdirSync(volume);
  await createOrder();
  renameSync(volume, `${top}/disk`);
  mkdirSync(volume);
  return { cleanup, top, volume, redis, start, createOrder };
}

test("an empty mount point is refused and stays empty, until the step that the error names", async (t) => {
  const { top, volume, start, createOrder } = await unmounted(t);
  const refusal = new RegExp(`code 78 .*knows the volume.*\`mkdir -m 700 ${volume}/.safefile\``, "s");
  await assert.rejects(start(), refusal);
  assert.deepEqual(readdirSync(volume), []);
  writeFileSync(`${volume}/stray.log`, "by a program that has missed the mount, too");
  await assert.rejects(start(), refusal);

  mkdirSync(`${top}/other`);
  await createOrder(`${top}/other`);
  await createOrder(volume, { volumeName: "other" });
  rmSync(volume, { recursive: true });
  mkdirSync(`${volume}/.safefile`, { recursive: true, mode: 0o700 });
  await createOrder();
});

test("a volume that was begun while Redis was away is served only if Redis then knows no other", async (t) => {
  const { cleanup, top, volume, redis, start, createOrder } = await unmounted(t);
  const other = `${top}/other`;
  const markOf = (directory: string) => `${directory}/.safefile/unconfirmed`;
  mkdirSync(other);
  await redis.stop();
  const refusal = new RegExp(`code 78 .*knows the volume.*delete ${markOf(volume)}`, "s");
  const starts = Promise.all([assert.rejects(start(), refusal), start(other), start(other)]);
  await until(async () => [volume, other].every((each) => existsSync(`${each}/.safefile/format`)) || undefined);
  await startRedis({ cleanup, appendonly: true, dir: redis.dir, port: redis.port });
  await starts;
  assert.equal(existsSync(markOf(other)), false);
  await assert.rejects(start(), refusal);
  rmSync(markOf(volume));
  await createOrder();
});
