import assert from "node:assert/strict";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { SafefileClient, type SafefileError, type WatchFilesResponse } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { type Redis, startRedis } from "../../support/redis.js";
import { type Replica, startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";

const bytes = (text: string): Buffer => Buffer.from(text);

interface Setting {
  readonly cleanup: Cleanup;
  readonly replicas: Replica[];
  readonly clients: SafefileClient[];
  readonly redis: { current: Redis };
  /** Runs a call against the Redis that runs now. */
  ask<T>(call: (redis: RedisClient) => Promise<T>): Promise<T>;
  add(): Promise<SafefileClient>;
}

async function start(cleanup: Cleanup): Promise<Setting> {
  const volume = await tempVolume(cleanup);
  const redis = { current: await startRedis({ cleanup, appendonly: true }) };
  const replicas: Replica[] = [];
  const clients: SafefileClient[] = [];
  const add = async (): Promise<SafefileClient> => {
    const config = { heartbeatMs: 250, incarnationDeadMs: 20_000, leaseMs: 1_000, logLevel: "info" };
    const replica = await startReplica({ cleanup, volume, redis: [redis.current.url], config });
    const client = cleanup.closing(new SafefileClient({ address: replica.address }));
    replicas.push(replica);
    clients.push(client);
    return client;
  };
  const ask = async <T>(call: (redis: RedisClient) => Promise<T>): Promise<T> => {
    const client = new RedisClient(redis.current.url);
    try {
      return await call(client);
    } finally {
      client.disconnect();
    }
  };
  for (let at = 0; at < 2; at++) await add();
  return { cleanup, replicas, clients, redis, ask, add };
}

/** The heads, the revisions, and the request ids grouped by expiry. */
const dump = (redis: RedisClient): Promise<Record<string, unknown>> =>
  (async () => {
    const found: Record<string, unknown> = {};
    for (const key of (await redis.keys("safefile:*")).sort()) {
      if (/}:f:/.test(key)) found[key] = Object.fromEntries(Object.entries(await redis.hgetallBuffer(key)).sort());
      else if (/}:requests:/.test(key))
        for (const [id, operation] of Object.entries(await redis.hgetall(key))) found[`${key}:${id}`] = operation;
      else if (/}:paths$/.test(key)) found[key] = await redis.zrange(key, "0", "-1");
    }
    return found;
  })();

const revisionsIn = async (redis: RedisClient): Promise<number> => {
  let count = 0;
  for (const key of await redis.keys("safefile:*:f:*")) count += (await redis.hlen(key)) - 2;
  return count;
};

const generation = (redis: RedisClient): Promise<string> =>
  redis.keys("safefile:*}:ready").then(([key]) => redis.get(key ?? "").then((value) => value ?? "missing"));

/**
 * Sets Redis back to its state before `change`, as a crash does that loses the writes which were not on its disk yet.
 */
async function setBack({ cleanup, redis }: Setting, change: () => Promise<void>): Promise<void> {
  const { dir, port } = redis.current;
  const kept = await mkdtemp(path.join(tmpdir(), "safefile-kept-"));
  cleanup.defer(() => rm(kept, { recursive: true, force: true }));
  await cp(dir, kept, { recursive: true });
  await change();
  await redis.current.kill();
  await rm(dir, { recursive: true });
  await cp(kept, dir, { recursive: true });
  redis.current = await startRedis({ cleanup, appendonly: true, dir, port });
}

test("I8: changes that Redis lost by going back to an older state are indexed again, even if no file is written", {
  timeout: 360_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const setting = await start(cleanup);
  const { ask } = setting;
  const [one, two] = setting.clients as [SafefileClient, SafefileClient];
  await one.write("a", bytes("1"));
  await two.write("b", bytes("1"));
  await one.write("gone", bytes("1"));
  await until("three revisions are indexed", async () => (await ask(revisionsIn)) === 3);
  const built = await ask(generation);
  // When a replica dies after Redis has indexed its changes, only its survivor can index them again.
  const dying = await setting.add();

  const events: WatchFilesResponse[] = [];
  let ended: unknown;
  const stop = new AbortController();
  cleanup.defer(() => stop.abort());
  const watching = (async () => {
    for await (const event of two.watch("", { recursive: true, signal: stop.signal })) events.push(event);
  })().catch((error: unknown) => {
    if (!stop.signal.aborted) ended = error;
  });
  await until("the watch begins", () => events.length > 0);

  let reported: Record<string, unknown> = {};
  await setBack(setting, async () => {
    await one.write("a", bytes("2"), { requestId: "late-one" });
    for (let n = 0; n < 300; n++) await (n % 2 ? one : two).write(`many/${n % 20}`, bytes(`${n}`));
    await two.write("c", bytes("1"), { requestId: "late-two" });
    await one.remove("gone", { requestId: "late-delete" });
    await dying.write("left", bytes("1"), { requestId: "late-left" });
    await setting.replicas[2]?.kill();
    await until("all is indexed", async () => (await ask(revisionsIn)) === 3 + 300 + 4);
    await until("the dead one is ended", () => setting.replicas.some((each) => each.logs().includes("after dead")));
    reported = await ask(dump);
  });

  await until("what was forgotten is indexed again", async () => (await ask(revisionsIn)) === 307);
  assert.deepEqual(await ask(dump), reported);
  assert.equal(await ask(generation), built, "the index was repaired, not rebuilt");

  // Each request is repeated through another replica than the first time.
  for (const [client, requestId, act] of [
    [two, "late-one", (by: SafefileClient) => by.write("a", bytes("2"), { requestId: "late-one" })],
    [one, "late-two", (by: SafefileClient) => by.write("c", bytes("1"), { requestId: "late-two" })],
    [two, "late-delete", (by: SafefileClient) => by.remove("gone", { requestId: "late-delete" })],
    [one, "late-left", (by: SafefileClient) => by.write("left", bytes("1"), { requestId: "late-left" })],
  ] as const)
    assert.equal((await act(client)).replayed, true, requestId);

  // The gap event stands for all changes before the watcher has found its new position.
  await until("the watcher is told of the gap", () => events.some(({ event }) => event.case === "gap"));
  await one.write("after", bytes("1"));
  const isAfter = ({ event }: WatchFilesResponse) => event.case === "change" && event.value.revision?.path === "after";
  await until("the watch goes on", () => {
    assert.equal(ended, undefined);
    return events.some(isAfter);
  });
  assert.equal(events.filter(({ event }) => event.case === "gap").length, 1);
  stop.abort();
  await watching;
});

test("I8: an index that goes back to an older state while files are written becomes complete again", {
  timeout: 360_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const setting = await start(cleanup);
  const { ask } = setting;
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const acknowledged = new Set<string>();
  const failures: unknown[] = [];
  const moreWrites = async (): Promise<void> => {
    const wanted = acknowledged.size + 20;
    await until("writes are acknowledged", () => acknowledged.size >= wanted);
  };
  const writers = Promise.all(
    Array.from({ length: 4 }, async (_, at) => {
      for (let n = 0; !done.signal.aborted; n++) {
        const client = setting.clients[n % 2] as SafefileClient;
        // Most paths are written only once, so that no later change of the same path indexes a missing one.
        await client.write(n % 3 ? `once/${at}-${n}` : `shared/${n % 5}`, bytes(`${n}`)).then(
          ({ operationId }) => acknowledged.add(operationId),
          (error: unknown) => failures.push(error),
        );
      }
    }),
  );
  for (let round = 0; round < 2; round++) await setBack(setting, moreWrites);
  await moreWrites();
  done.abort();
  await writers;
  const expected = async (): Promise<number> => {
    let count = 0;
    for await (const file of (setting.clients[0] as SafefileClient).list("", { recursive: true }))
      if (file.revision > 0n) count += Number(file.revision);
    return count;
  };
  const made = await expected();
  // A write may be refused while Redis is away. Then it makes no revision.
  for (const failure of failures) assert.match(`${(failure as SafefileError).outcome} ${failure}`, /^NOT_COMMITTED /);
  assert.equal(made, acknowledged.size);
  await until("every revision is indexed", async () => (await ask(revisionsIn)) === made);
  // A rebuild from the volume gives the same index.
  const reported = await ask(dump);
  await setting.clients[0]?.rebuildIndex();
  assert.deepEqual(await ask(dump), reported);
  t.diagnostic(`${made} revisions`);
});

test("I5: a request id is known even after Redis has lost all data, and expires when it would have", async (t) => {
  const cleanup = Cleanup.of(t);
  const setting = await start(cleanup);
  const { ask } = setting;
  const [one, two] = setting.clients as [SafefileClient, SafefileClient];
  const first = await one.write("a", bytes("1"), { requestId: "first" });
  await one.write("a", bytes("2"), { requestId: "second" });
  await one.write("gone", bytes("1"), { requestId: "made" });
  await one.remove("gone", { requestId: "removed" });
  await until("all is indexed", async () => (await ask(revisionsIn)) === 4);
  const before = await ask(dump);
  const built = await ask(generation);
  await ask((redis) => redis.flushall());
  await until("the index is rebuilt", async () => ![built, "missing"].includes(await ask(generation)));
  assert.deepEqual(await ask(dump), before);
  assert.equal(Object.keys(before).filter((key) => /}:requests:/.test(key)).length, 4);
  const again = await two.write("a", bytes("1"), { requestId: "first" });
  assert.deepEqual([again.replayed, again.operationId], [true, first.operationId]);
  assert.equal((await two.remove("gone", { requestId: "removed" })).replayed, true);
  assert.equal((await two.write("gone", bytes("1"), { requestId: "made" })).replayed, true);
  assert.equal((await two.stat("a")).revision, 2n);
});
