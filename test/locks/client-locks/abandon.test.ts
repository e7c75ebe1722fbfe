import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { listLeases } from "../../../services/locks/client-locks/lease-queries.js";
import { pathTarget } from "../../../services/locks/leases/target.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { type Core, type Tamper, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { freeze } from "./deposed.js";

const AMY = { identity: "amy", requestId: "one" };
const TERMS = { targets: [pathTarget("a" as FilePath)], ttlMs: 600_000, firstTtlMs: 300_000, waitMs: 20_000 };
const CALL = { requestSha256: "", name: "", party: "", labels: {}, traceId: "", priority: 0 };

/** Two replicas. The first never learns that a caller is gone. */
async function start(t: TestContext) {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const [one, two] = [await world.core({ tamper }), await world.core()];
  const acquire = async ({ clientLocks }: Core, request = AMY, releasesUnanswered = true) => {
    const wanted = { ...TERMS, ...CALL, ...request, releasesUnanswered, signal: t.signal };
    const { record, remainingMs } = (await clientLocks.acquire(wanted, OWN_WORK)).lock;
    return { id: record.entry.id, remainingMs };
  };
  return { one, two, tamper, acquire };
}

test("a lock has its whole term at once only if its caller releases it when unanswered, and has not waited", async (t) => {
  const { one, two, acquire } = await start(t);
  const termsOf = async ({ id, remainingMs }: Awaited<ReturnType<typeof acquire>>) => [
    remainingMs,
    (await two.clientLocks.records.kept(id))?.ttlMs,
  ];
  const whole = await acquire(one);
  assert.deepEqual(await termsOf(whole), [600_000, 600_000]);

  const waiting = acquire(two, { ...AMY, requestId: "two" });
  await until(async () => (await listLeases(two.leases.quorum)).some(({ state }) => state === "waiting"));
  await one.clientLocks.release(whole.id, AMY.identity);
  assert.deepEqual(await termsOf(await waiting), [300_000, 300_000]);

  await one.clientLocks.release((await waiting).id, AMY.identity);
  assert.deepEqual(await termsOf(await acquire(one, AMY, false)), [300_000, 300_000]);
});

test("another replica finds the lock of a request, but only for its caller", async (t) => {
  const { one, two, acquire } = await start(t);
  const strangers = [
    { ...AMY, identity: "bob" },
    { ...AMY, identity: "" },
    { ...AMY, requestId: "other" },
  ];
  for (const request of strangers) await two.clientLocks.abandon(request);
  const { id } = await acquire(one);
  for (const request of strangers) assert.deepEqual(await two.clientLocks.abandon(request), []);
  assert.equal((await acquire(two)).id, id);
  assert.deepEqual(await two.clientLocks.abandon(AMY), [id]);
});

for (const step of ["arrival", "create", "rename"])
  test(`a request that is abandoned before its ${step} leaves no lock`, async (t) => {
    const { one, two, tamper, acquire } = await start(t);
    const abandon = async () => assert.deepEqual(await two.clientLocks.abandon(AMY), []);
    if (step === "arrival") await abandon();
    let refused: Promise<void>;
    {
      using frozen = freeze(tamper, (call) => call.startsWith(step) && call.includes("locks/draft."));
      refused = assert.rejects(acquire(one), { reason: "LOCK_LOST" });
      if (step !== "arrival") await frozen.at.then(abandon);
    }
    await refused;
    assert.deepEqual(await two.clientLocks.records.all(), []);
    await acquire(two, { ...AMY, requestId: "next" });
  });
