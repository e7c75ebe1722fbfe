import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import type { Redis } from "ioredis";
import { Cleanup } from "../support/cleanup.js";
import { redisClient } from "../support/redis.js";
import { Cluster } from "./cluster.js";
import { Caller, Ledger } from "./ledger.js";

const FLUSHES = 5;
const WRITERS = 6;

/** The errors that a writer may get while Redis has lost its memory. Both ask it to try again. */
const EXPECTED = new Set(["INDEX_UNAVAILABLE", "LOCK_UNAVAILABLE"]);

test(`I8: ${FLUSHES} FLUSHALL under load lose no write, and a rebuilt index is the same as before`, {
  timeout: 180_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const cluster = await Cluster.start(cleanup, 2);
  const redis = redisClient(cleanup, cluster.redis.url);
  const ledger = new Ledger();
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    const caller = new Caller(() => cluster.clients, writer);
    for (let n = 0; !done.signal.aborted; n++) {
      const path = `${writer < 2 ? "shared" : `own-${writer}`}/file-${n % 5}`;
      await ledger.write(caller, { path, name: `w${writer}-${n}`, sizeBytes: 500 });
    }
  });
  const work = Promise.all(writers);
  work.catch(() => done.abort());

  for (let flush = 0; flush < FLUSHES && !done.signal.aborted; flush++) {
    await sleep(200 + Math.random() * 300);
    await redis.flushall();
    const before = ledger.committed;
    const deadline = performance.now() + 20_000;
    while (ledger.committed < before + 20 && !done.signal.aborted) {
      assert(performance.now() < deadline, "writes do not go on after FLUSHALL");
      await sleep(10);
    }
  }
  done.abort();
  await work;

  const [client] = cluster.clients;
  assert(client);
  const { revisions } = await ledger.check(client);
  for (const reason of ledger.reasons.keys()) assert(EXPECTED.has(reason), `a writer was told ${reason}`);
  const reasons = JSON.stringify(Object.fromEntries(ledger.reasons));
  t.diagnostic(`${ledger.committed} acknowledged, ${revisions} revisions, answers: ${reasons}`);

  const listed = await listing(client, ledger);
  await untilIndexed(redis, revisions);
  const indexed = await dump(redis);
  await redis.flushall();
  await client.rebuildIndex();
  assert.deepEqual(await listing(client, ledger), listed, "RebuildIndex changed what is listed");
  assert.deepEqual(await dump(redis), indexed, "RebuildIndex made another index");
  await client.rebuildIndex();
  assert.deepEqual(await dump(redis), indexed, "RebuildIndex over a whole index changed it");
});

/** Returns all files with all their revisions, as a caller sees them. */
async function listing(client: SafefileClient, ledger: Ledger): Promise<unknown[]> {
  const all: unknown[] = [];
  for await (const file of client.list("", { recursive: true })) all.push([file.path, file.revision, file.etag]);
  for (const path of [...new Set(ledger.entries.map((entry) => entry.path))].sort())
    for await (const { revision, operationId, sizeBytes, kind } of client.revisions(path))
      all.push([path, revision, operationId, sizeBytes, kind]);
  return all;
}

/** Waits until Redis has every revision. Replicas notify Redis after they have answered the caller. */
async function untilIndexed(redis: Redis, revisions: number): Promise<void> {
  const deadline = performance.now() + 10_000;
  for (;;) {
    let count = 0;
    for (const key of await redis.keys("safefile:*:f:*")) count += (await redis.hlen(key)) - 2;
    if (count === revisions) return;
    assert(performance.now() < deadline, `Redis has heard of ${count} of ${revisions} revisions`);
    await sleep(20);
  }
}

/** Returns the index in Redis: heads, revisions, paths and request ids, without leases, heartbeats and watermarks. */
async function dump(redis: Redis): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {};
  for (const key of (await redis.keys("safefile:*")).sort()) {
    if (/}:f:/.test(key)) found[key] = Object.fromEntries(Object.entries(await redis.hgetallBuffer(key)).sort());
    else if (/}:requests:/.test(key)) found[key] = await redis.hgetall(key);
    else if (/}:paths$/.test(key)) found[key] = await redis.zrange(key, "0", "-1");
  }
  assert(Object.keys(found).length > 10, "there is an index to compare");
  return found;
}
