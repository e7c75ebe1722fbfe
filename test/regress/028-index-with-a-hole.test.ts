import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import type { OperationId } from "../../services/model/operation.js";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { Outcomes } from "../../services/read/query/outcomes.js";
import { World } from "../support/core.js";
import { redisClient } from "../support/redis.js";

const F = "f" as FilePath;

test("I5: a request id that Redis lost is found, even if a later change of the file is indexed", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const other = await world.core();
  const redis = redisClient(world.cleanup, world.redis.url);
  await core.write("f", "one");
  await core.announced();
  const prefix = `safefile:{${core.volumeId}}:`;
  const file = `${prefix}f:${pathHash(F)}`;
  const before = await redis.hgetall(file);
  const marks = await redis.hgetall(`${prefix}watermarks`);
  const lost = await core.write("f", "two", "lost");
  await core.announced();

  // The next change is based on an index that knows the lost one, but reaches Redis only after it has gone back.
  const apply = core.index.apply.bind(core.index);
  const held = Promise.withResolvers<void>();
  core.index.apply = async (...reported) => {
    await held.promise;
    return await apply(...reported);
  };
  await core.write("f", "three");
  const [requests = ""] = await redis.keys(`${prefix}requests:*`);
  assert.equal(await redis.hdel(requests, hash("sha1", "lost").slice(0, 22)), 1);
  await redis.hincrby(`${prefix}counts`, requests.slice(prefix.length), -1);
  await redis.del(file, `${prefix}watermarks`);
  await redis.hset(file, before);
  await redis.hset(`${prefix}watermarks`, marks);
  const ready = (await redis.get(`${prefix}ready`)) ?? "";
  await redis.set(`${prefix}ready`, ready.replace(/[0-9a-f]{40}/, "0".repeat(40)));
  held.resolve();
  await core.announced();

  const again = await other.write("f", "two", "lost");
  assert.deepEqual([again.operation, again.replayed], [lost.operation, true]);
  await core.resender.poll();
  assert.equal((await core.index.lookUp("lost", [])).earlier, lost.operation);
  assert.equal(await core.index.indexedRevision(F), 3);
});

test("I5: a request's outcome is found while Redis does not know it yet, even if the file has changed since", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const { index, journals, heads, revisions } = core;
  await core.write("f", "zero");
  await core.announced();
  index.apply = () => new Promise<never>(() => undefined);
  const made: OperationId[] = [];
  for (const id of ["first", "second"]) made.push((await core.write("f", id, id)).operation);
  const outcomes = new Outcomes(index, journals, heads, revisions);
  assert.equal((await outcomes.find({ identity: "", requestId: "first" }, F))?.operation, made[0]);
  assert.equal((await outcomes.find({ identity: "", requestId: "second" }, F))?.operation, made[1]);
  assert.equal(await outcomes.find({ identity: "", requestId: "third" }, F), undefined);
});

test("I8: a replica that lost its claim on a rebuild does not clear what the next one has indexed", async (t) => {
  const world = await World.start(t);
  const slow = await world.core();
  const next = await world.core();
  const redis = redisClient(world.cleanup, world.redis.url);
  for (const path of ["a", "b", "c"]) await slow.write(path, "x");
  await slow.announced();
  const clear = slow.index.clear.bind(slow.index);
  const reached = Promise.withResolvers<void>();
  const go = Promise.withResolvers<void>();
  let isCleared: boolean | undefined;
  slow.index.clear = async (claim) => {
    reached.resolve();
    await go.promise;
    isCleared = await clear(claim);
    throw new Error("it dies here");
  };
  const died = assert.rejects(slow.rebuild.run(), /dies here/);
  await reached.promise;
  await redis.del(`safefile:{${slow.volumeId}}:rebuilder`);
  const reapply = next.index.reapply.bind(next.index);
  let indexed = 0;
  next.index.reapply = async (records) => {
    await reapply(records);
    indexed += records.length;
    if (indexed < 3) return;
    go.resolve();
    while (isCleared === undefined) await new Promise((resolve) => setTimeout(resolve, 5));
  };
  await next.rebuild.run();
  await died;
  assert.equal(isCleared, false);
  assert.deepEqual(await next.index.paths("", "", 10), ["a", "b", "c"]);
});
