import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { RecentRequests } from "../../../services/index/redis/recent-requests.js";
import { refusal, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";

const idAt = (stamp: number): string => `01900000-${stamp.toString(16).padStart(4, "0")}-7000-8000-000000000000`;

/** Two replicas that both keep their leases. The index's answers do not age at the first. */
async function pair(t: TestContext) {
  const world = await World.start(t);
  const config = { leaseKeepMs: 60_000, volumeLeaseMs: 0 };
  const rival = await world.core({ config, lockUrl: (await startRedis({ cleanup: world.cleanup })).url });
  const core = await world.core({ config });
  const { recent } = core.index;
  const isNew = recent.isNew.bind(recent);
  t.mock.method(recent, "isNew", (id: string) => {
    recent.learn(0);
    return isNew(id);
  });
  return { core, rival, lookUps: t.mock.method(core.index, "lookUp").mock };
}

test("I5: under a kept lease a new request id needs no trip to Redis, and a used one is still found", async (t) => {
  const { core, lookUps } = await pair(t);
  await core.write("g", "first", idAt(1));
  for (let at = 2; at < 20; at++) await core.write("f", String(at), idAt(at));
  assert.equal(lookUps.callCount(), 2);
  assert.equal((await core.write("f", "5", idAt(5))).replayed, true, "I5: carried out twice");
  assert.equal((await refusal(core.write("g", "19", idAt(19)))).reason, "REQUEST_ID_REUSED");
});

for (const isBefore of [true, false])
  test(`I5: a request from a fast clock that a rival carried out ${isBefore ? "before" : "during"} the lease is found`, async (t) => {
    const { core, rival } = await pair(t);
    if (!isBefore) await core.write("f", "first", idAt(1));
    await rival.write("f", "once", idAt(9_000));
    await rival.announced();
    for (const at of [2, 3]) await core.write("f", "later", idAt(at));
    assert.equal((await core.write("f", "once", idAt(9_000))).replayed, true, "I5: carried out twice");
  });

test("I5: a request that was packed before Redis heard of it is found under a kept lease", async (t) => {
  const { core, rival } = await pair(t);
  const silent = t.mock.method(rival.index, "apply", async () => undefined);
  await rival.write("f", "once", idAt(9_000));
  await rival.announced();
  await rival.history.compact();
  await core.journals.packed.refresh();
  // The first answer of the index lacks the id. The search ends at the packed record, and asks a second time.
  await core.write("f", "later", idAt(2));
  assert.equal((await core.write("f", "once", idAt(9_000))).replayed, true, "I5: carried out twice");
  silent.mock.restore();
});

test("I5: no id counts as new that was forgotten, has no stamp, or meets an index that cannot tell", (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const recent = new RecentRequests();
  recent.learn(0);
  const used = Array.from({ length: 30_000 }, (_, at) => idAt(30_000 - at));
  for (const id of used) recent.add(id);
  assert.deepEqual(
    [...used, "job-1", idAt(30_001)].filter((id) => recent.isNew(id)),
    [idAt(30_001)],
  );
  nowMs += 100;
  assert.equal(recent.isNew(idAt(30_001)), false);
  recent.learn(undefined);
  assert.equal(recent.isNew(idAt(30_001)), false);
});
