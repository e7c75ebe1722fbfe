import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import { EXIT_CONFIG } from "../../services/model/exit-codes.js";
import { allCold } from "../formats/compacted.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import type { Replica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { releasedVersion } from "./first-version.js";
import { begin, withRetries } from "./site.js";

const config = { volumeLeaseMs: 0, leaseKeepMs: 0, heartbeatMs: 200, leaseMs: 2_000, incarnationDeadMs: 3_000 };
const ADVICE = /runs version 0\.1\.0, which cannot serve .* Stop all replicas of 0\.1\.0/;

/** One volume and one Redis, and a file to which each request id must add exactly one line. */
async function siteOf(cleanup: Cleanup) {
  const redis = await startRedis({ cleanup });
  const volume = await tempVolume(cleanup);
  const admin = new RedisClient(redis.url);
  cleanup.defer(() => admin.disconnect());
  const made = new Map<string, string | undefined>();
  const append = async (client: SafefileClient, requestId: string): Promise<void> => {
    const { result } = await withRetries(() => client.append("log", Buffer.from("line\n"), { requestId }));
    if (made.has(requestId)) assert.equal(result?.operationId, made.get(requestId), `${requestId} was done twice`);
    made.set(requestId, result?.operationId);
  };
  return {
    volume,
    made,
    admin,
    append,
    start: (options: { main?: string; config?: typeof config } = {}) =>
      begin({ cleanup, volume, redis: [redis.url], config, ...options }),
    clientOf: (replica: Replica): SafefileClient => connect(cleanup, replica).client,
    /** Repeats every request so far, and checks the file. */
    async repeatAll(client: SafefileClient): Promise<void> {
      for (const requestId of [...made.keys()]) await append(client, requestId);
      assert.equal(await readFile(path.join(volume, "log"), "utf8"), "line\n".repeat(made.size));
    },
  };
}

test("I3, I5: replicas of version 0.2.0 serve beside this version", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.2.0");
  if (!main) return t.skip("this needs the git history");
  const { admin, append, start, clientOf, repeatAll } = await siteOf(cleanup);
  const first = await start({ main });
  const old = clientOf(first);
  await append(old, "old-alone");
  const [key = ""] = await admin.keys("safefile:*}:ready");
  const builtByOld = await admin.get(key);

  const next = clientOf(await start());
  for (let round = 0; round < 5; round++) {
    await append(old, `old-${round}`);
    await append(next, `new-${round}`);
  }
  for (const [holder, other] of [
    [old, next],
    [next, old],
  ] as const) {
    const { lockId } = await holder.locks.acquire({ path: "locked", subtree: true }, { ttlMs: 60_000 });
    await assert.rejects(other.locks.acquire({ path: "locked/below" }, { lockWaitMs: 0 }), (error) =>
      isReason(error, "LOCK_TIMEOUT"),
    );
    await other.locks.release(lockId);
  }
  await Promise.all(
    [old, next].flatMap((client, who) => Array.from({ length: 20 }, (_, at) => append(client, `race-${who}-${at}`))),
  );
  for (const client of [old, next]) await repeatAll(client);
  assert.equal(await admin.get(key), builtByOld, "the index of 0.2.0 was rebuilt");

  // Version 0.2.0 comes back to an index that this version has built.
  await first.kill();
  await admin.del(key);
  await append(next, "while-away");
  const builtByNext = await admin.get(key);
  await repeatAll(clientOf(await start({ main })));
  assert.equal(await admin.get(key), builtByNext, "the index of this version was rebuilt");
  assert.deepEqual(await admin.keys("safefile:*}:r:*"), [], "0.2.0 took this version for 0.1.0");
});

test("I5: this version does not serve beside version 0.1.0", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.1.0");
  if (!main) return t.skip("this needs the git history");
  const { volume, admin, append, start, clientOf, repeatAll } = await siteOf(cleanup);
  const incarnations = path.join(volume, ".safefile/incarnations");
  const isRefused = ({ message }: Error) => message.includes(`code ${EXIT_CONFIG} `) && ADVICE.test(message);
  const old = await start({ main });
  await append(clientOf(old), "old");
  const [key = ""] = await admin.keys("safefile:*}:ready");

  await t.test("it does not start, and leaves the index and the volume to the old replica", async () => {
    const built = await admin.get(key);
    await assert.rejects(start(), isRefused);
    assert.equal(await admin.get(key), built);
    assert.deepEqual(await readdir(incarnations), [old.incarnation]);
    await repeatAll(clientOf(old));
  });

  await t.test("it knows an old replica in another container by its heartbeat", async () => {
    const file = path.join(incarnations, old.incarnation);
    await writeFile(file, JSON.stringify({ ...JSON.parse(await readFile(file, "utf8")), pidNamespace: "pid:[1]" }));
    await assert.rejects(start(), isRefused);
  });

  await t.test("it takes over the volume and the Redis of an old replica that crashed", async () => {
    await append(clientOf(old), "old-last");
    await old.kill();
    const next = await start();
    await repeatAll(clientOf(next));
    await append(clientOf(next), "new");
    while ((await readdir(incarnations)).includes(old.incarnation)) await sleep(50);

    // An old replica that starts later cannot be kept out, so this version ends.
    const again = await start({ main });
    assert.equal((await next.exited).code, EXIT_CONFIG);
    assert.match(next.logs(), ADVICE);
    await repeatAll(clientOf(again));
  });
});

test("an index that version 0.2.0 shared with 0.1.0 is rebuilt unless 0.2.0 has completed it", async (t) => {
  const { admin, append, start, clientOf, repeatAll } = await siteOf(Cleanup.of(t));
  const client = clientOf(await start());
  await append(client, "first");
  const [key = ""] = await admin.keys("safefile:*}:ready");
  const counts = key.replace(/ready$/, "counts");
  const built = await admin.get(key);
  await admin.hset(counts, "older", 5, "complete", 5);
  await append(client, "second");
  assert.equal(await admin.get(key), built);
  await admin.hset(counts, "older", 6);
  await repeatAll(client);
  assert.notEqual(await admin.get(key), built);
  assert.equal(await admin.hget(counts, "older"), null);
});

test("I3, I5: a rolling upgrade from version 0.2.0 ends in format 3, under load, and shuts that version out", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.2.0");
  if (!main) return t.skip("this needs the git history");
  const { volume, append, start, clientOf, repeatAll, made } = await siteOf(cleanup);
  const file = path.join(volume, ".safefile/format");
  const eager = { ...config, compactMs: 200, upgradeAfterMs: 0 };
  const old = await start({ main, config: eager });
  const first = clientOf(old);
  const { lockId, targets } = await first.locks.acquire("locked");
  await first.locks.release(lockId);
  const clients = [first, clientOf(await start({ config: eager }))];
  const format = await readFile(file, "utf8");
  let round = 0;
  const load = () => Promise.all(clients.map((client, at) => append(client, `${at}-${round++}`)));
  const packs = () => readdir(path.join(volume, ".safefile/history/packs")).catch(() => []);
  while (round < 20 || (await packs()).length === 0) await load();
  assert.equal(await readFile(file, "utf8"), format, "it waits for the old version");

  clients[0] = clientOf(await start({ config: eager }));
  await old.stop();
  const isUpgraded = async () =>
    (await readdir(path.join(volume, ".safefile/batons"), { recursive: true }).catch(() => [])).some((name) =>
      /^..\/[0-9a-f]{40}$/.test(name),
    );
  for (const untilMs = Date.now() + 60_000; !(await isUpgraded()); await load()) assert(Date.now() < untilMs);
  await load();
  await allCold(volume);
  const [next = first] = clients;
  await repeatAll(next);
  assert.equal(Number((await next.stat("log")).revision), made.size);
  assert.equal((await next.readRevision("log", 1)).bytes.length, "line\n".length);
  assert((await next.locks.acquire("locked")).targets[0]!.fencingToken > targets[0]!.fencingToken);
  await assert.rejects(start({ main }), /the volume has format 3/);
  // As for a replica that had read the format right before it changed.
  await writeFile(file, format);
  await assert.rejects(start({ main }), /incarnations/);
});
