import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Redis } from "ioredis";
import { Index } from "../../../services/index/redis/index.js";
import { Leases } from "../../../services/locks/leases/leases.js";
import type { IncarnationId, OperationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { OperationRecord } from "../../../services/model/record.js";
import { leaseRequest } from "../../locks/leases/lease-request.js";
import { FakeRedis, FakeRedisClient } from "../../sim/fake-redis.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";

const VOLUME = "01KDVDNA00000000000000000V";
const INCARNATION = "01KDVDNA00000000000000000N" as IncarnationId;

type Connect = (() => Redis) | undefined;

function fake(): Connect {
  const server = new FakeRedis(() => Date.now());
  return () =>
    FakeRedisClient.connect(server, {
      turn: async () => undefined,
      answer: () => undefined,
      deliver: (message) => message(),
      fatal: (error) => assert.fail(String(error)),
    });
}

const recordOf = (sequence: number, path: string, revision: number): OperationRecord => ({
  operation: `${INCARNATION}.${sequence}` as OperationId,
  requestId: `request-${sequence}`,
  identity: "",
  requestSha256: new Uint8Array(32),
  timeMs: Date.now(),
  changes: [
    {
      path: path as FilePath,
      kind: "DELETE",
      epoch: revision,
      baseOperation: "-" as OperationId,
      baseRevision: revision - 1,
      external: undefined,
      revision,
      content: undefined,
      createOnly: false,
      inode: 0n,
      mtimeNs: 0n,
      sourceRevision: 0,
      backupRevision: 0,
      directoryMode: 0,
    },
  ],
  labels: {},
  traceId: "",
});

async function check(t: TestContext, url: string, connect: Connect): Promise<void> {
  const limits = { commandTimeoutMs: 5000, requestIdKeepMs: 60_000, changesKeptMax: 0 };
  const index = new Index(url, VOLUME, limits, () => undefined, connect);
  t.after(() => index.close());
  await index.connected();
  const [a, b] = ["a", "b"] as FilePath[] as [FilePath, FilePath];

  await assert.rejects(index.lookUp("request-1", [a]), { reason: "INDEX_UNAVAILABLE" });
  assert.equal(await index.claimRebuild("one", 5000), true);
  assert.equal(await index.claimRebuild("two", 5000), false);
  assert.equal(await index.renewRebuild("two", 5000), false);
  assert.equal(await index.renewRebuild("one", 5000), true);
  assert.equal(await index.clear("one"), true);
  assert.equal(await index.endRebuild("two"), false);
  assert.equal(await index.endRebuild("one"), true);
  assert.equal(await index.isReady(), true);

  // The head moves forward only, in whatever order the records come.
  await index.apply([recordOf(2, "a", 2), recordOf(1, "a", 1)], {
    incarnation: INCARNATION,
    expected: 0,
    batch: 1,
    sequence: 7,
  });
  await index.apply([recordOf(3, "b", 1)]);
  const known = await index.lookUp("request-1", [a, b]);
  assert.equal(known.earlier, `${INCARNATION}.1`);
  assert.deepEqual([...known.heads.values()], [`${INCARNATION}.2`, `${INCARNATION}.3`]);
  assert.equal((await index.lookUp("request-9", [a])).earlier, undefined);
  assert.equal(await index.indexedRevision(a), 2);
  assert.equal(await index.watermark(INCARNATION), 7);
  assert.deepEqual([...(await index.revisions(a, 3, 3)).keys()], [2, 1]);
  assert.deepEqual(await index.paths("", "", 10), ["a", "b"]);
  assert.deepEqual(await index.paths("", "a", 10), ["b"]);
  assert.deepEqual(await index.paths("b/", "", 10), []);

  // More records than one script call takes. The watermark comes with the last call.
  const many = Array.from({ length: 600 }, (_, at) => recordOf(10 + at, `many/${at}`, 1));
  const mark = { incarnation: INCARNATION, expected: 1, batch: 2, sequence: 609 };
  assert.equal(await index.apply(many, mark), undefined);
  assert.equal(await index.watermark(INCARNATION), 609);
  assert.equal((await index.paths("many/", "", 1000)).length, 600);
  assert.equal((await index.lookUp("request-609", [a])).earlier, `${INCARNATION}.609`);
  assert.equal(
    await index.apply([], { ...mark, expected: 3, sequence: 700 }),
    609,
    "it has not heard of a third batch",
  );
  assert.equal(await index.watermark(INCARNATION), 609);

  await index.beat(INCARNATION, 3, 5000);
  assert.equal(await index.lastBeat(INCARNATION), "3");
  assert.equal(await index.clear("nobody"), false, "whoever rebuilds may clear it");
  assert.equal(await index.isReady(), true);
  assert.equal(await index.claimRebuild("somebody", 60_000), true);
  assert.equal(await index.clear("somebody"), true);
  assert.equal(await index.isReady(), false);
  assert.equal(await index.indexedRevision(a), 0);
  await assert.rejects(index.paths("", "", 10), { reason: "INDEX_UNAVAILABLE" });

  const terms = {
    leaseMs: 60_000,
    commandTimeoutMs: 5000,
    wakeUpMsMax: 10_000,
    leaseKeepMs: 0,
    leasesKeptMax: 0,
    volumeLeaseMs: 0,
    volumeLeaseAfterMs: 0,
    agingMs: 50,
  };
  const safety = { isNothingGranted: async () => true, restore: async () => undefined };
  const leases = [1, 2].map(() => new Leases([url], VOLUME, terms, safety, () => undefined, connect));
  t.after(() => {
    for (const each of leases) each.close();
  });
  const [one, two] = leases as [Leases, Leases];
  await Promise.all([one.voting(), two.voting()]);
  const first = await one.acquire(leaseRequest("a"));
  await assert.rejects(two.acquire(leaseRequest("a", { waitMs: 0 })), { reason: "LOCK_TIMEOUT" });
  const other = await two.acquire(leaseRequest("b"));
  other.release();
  const waiting = two.acquire(leaseRequest("a"));
  first.release();
  (await waiting).release();
}

test("the Redis that simulations use behaves like a real one", async (t) => {
  await t.test("real", async (t2) => {
    const redis = await startRedis({ cleanup: Cleanup.of(t2) });
    await check(t2, redis.url, undefined);
  });
  await t.test("fake", (t2) => check(t2, "redis://fake", fake()));
});
