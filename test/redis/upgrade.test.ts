import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import type { Replica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { firstVersion } from "./first-version.js";
import { begin, withRetries } from "./site.js";

const config = { volumeLeaseMs: 0, leaseKeepMs: 0, heartbeatMs: 200 };
const HOUR_MS = 3_600_000;

/** Redis is updated only after the callers have their answers. */
const TOLD_MS = 500;

test("I3, I5: replicas of version 0.1 can be replaced one by one", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await firstVersion(cleanup);
  if (!main) {
    t.skip("the history of the repository is not there");
    return;
  }
  const redis = await startRedis({ cleanup });
  const volume = await tempVolume(cleanup);
  const admin = new RedisClient(redis.url);
  cleanup.defer(() => admin.disconnect());

  const start = (options: { main?: string }): Promise<Replica> =>
    begin({ cleanup, volume, redis: [redis.url], config, ...options });
  const clientOf = (replica: Replica): SafefileClient => connect(cleanup, replica).client;
  let appended = 0;
  const made = new Map<string, string | undefined>();
  const append = async (client: SafefileClient, requestId: string): Promise<void> => {
    const { result } = await withRetries(() => client.append("log", Buffer.from("line\n"), { requestId }));
    if (!made.has(requestId)) appended += 1;
    else assert.equal(result?.operationId, made.get(requestId), `${requestId} was done twice`);
    made.set(requestId, result?.operationId);
  };
  const lines = async (): Promise<number> => (await readFile(path.join(volume, "log"), "utf8")).split("\n").length - 1;

  const first = await start({ main });
  const old = clientOf(first);
  await append(old, "old-alone");
  await sleep(TOLD_MS);

  // While both versions run, each finds the requests of the other, and neither grants a lock that the other granted.
  const next = clientOf(await start({}));
  await append(next, "old-alone");
  for (let round = 0; round < 5; round++) {
    await append(old, `old-${round}`);
    await append(next, `new-${round}`);
    await sleep(TOLD_MS);
    await append(next, `old-${round}`);
    await append(old, `new-${round}`);
  }
  for (const [holder, other] of [
    [old, next],
    [next, old],
  ] as const) {
    const { lockId } = await holder.locks.acquire({ path: "locked", subtree: true }, { ttlMs: 60_000 });
    await assert.rejects(other.locks.acquire({ path: "locked/below" }, { lockWaitMs: 0 }), (error) =>
      isReason(error, "LOCK_TIMEOUT"),
    );
    await holder.locks.release(lockId);
  }
  await Promise.all(
    [old, next].flatMap((client, who) => Array.from({ length: 20 }, (_, at) => append(client, `race-${who}-${at}`))),
  );
  assert.equal(await lines(), appended);

  // An old replica that comes back knows the requests that were executed while it was away.
  await first.kill();
  await append(next, "while-away");
  const again = await start({ main });
  await append(clientOf(again), "while-away");
  await append(clientOf(again), "old-last");
  await again.stop();

  // The last old replica has been gone long enough, so the copies of request ids for old replicas may be evicted.
  const [key = ""] = await admin.keys("safefile:*}:counts");
  const isComplete = async (): Promise<boolean> => {
    const { older, complete } = await admin.hgetall(key);
    return older !== undefined && older === complete;
  };
  while ((await admin.keys("safefile:*}:alive:*")).length > 1) await sleep(100);
  await admin.hset(key, "older", Date.now() - 2 * HOUR_MS);
  while (!(await isComplete())) await sleep(50);
  const evicted = await admin.keys("safefile:*}:r:*");
  assert.ok(evicted.length >= 10, "it had copies for them");
  await admin.del(...evicted);
  const fresh = clientOf(await start({}));
  for (const requestId of [...made.keys()]) await append(fresh, requestId);
  assert.equal(await lines(), appended);
  await append(fresh, "new-last");
  await sleep(TOLD_MS);
  assert.deepEqual(await admin.keys("safefile:*}:r:*"), []);
});
