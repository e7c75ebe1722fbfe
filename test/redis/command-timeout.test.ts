import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { timeCommandsInSteps } from "../../services/redis/command-timeout.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";

const commandTimeout = 400;

test("a long turn of the event loop is no timeout of Redis, but silence is", async (t) => {
  const redis = new Redis((await startRedis({ cleanup: Cleanup.of(t) })).url, { commandTimeout, lazyConnect: true });
  t.after(() => redis.disconnect());
  await redis.connect();
  const pingWhileBusy = () => {
    const answer = redis.ping();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, commandTimeout + 50);
    return answer;
  };
  await assert.rejects(pingWhileBusy(), /timed out/, "ioredis needs no help any more");
  timeCommandsInSteps();
  await redis.ping();
  assert.equal(await pingWhileBusy(), "PONG");
  await assert.rejects(redis.blpop("empty", 0), /timed out/);
});
