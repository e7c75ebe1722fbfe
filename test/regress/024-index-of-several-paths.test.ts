import assert from "node:assert/strict";
import { test } from "node:test";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { toWrite, World } from "../support/core.js";
import { redisClient } from "../support/redis.js";

const never = () => new Promise<never>(() => undefined);

test("I5: a replica that indexes another one's change of several paths indexes only its own path", async (t) => {
  const world = await World.start(t);
  const silent = await world.core();
  silent.index.apply = never;
  const first = await silent.write("a", "one", "first");
  await silent.changeAll([toWrite("a", "two"), toWrite("b", "two")]);
  const other = await world.core();
  await other.write("b", "three");
  await other.announced();
  const again = await other.write("a", "one", "first");
  assert.deepEqual([again.operation, again.replayed], [first.operation, true]);
});

test("I5: a replica that indexes its own changes again also indexes the ones before them", async (t) => {
  const world = await World.start(t);
  const other = await world.core();
  const core = await world.core();
  const first = await other.write("a", "one", "first");
  await other.announced();
  await core.write("a", "two");
  await core.announced();
  // Stands for a Redis that went back to a state before both changes, which `other` has not noticed yet.
  const redis = redisClient(world.cleanup, world.redis.url);
  const prefix = `safefile:{${core.volumeId}}:`;
  await redis.del(`${prefix}f:${pathHash("a" as FilePath)}`, `${prefix}r:first`, `${prefix}watermarks`);
  const ready = (await redis.get(`${prefix}ready`)) ?? "";
  await redis.set(`${prefix}ready`, ready.replace(/[0-9a-f]{40}/, "0".repeat(40)));
  assert.equal(await core.resender.poll(), 2);
  const again = await core.write("a", "one", "first");
  assert.deepEqual([again.operation, again.replayed], [first.operation, true]);
});
