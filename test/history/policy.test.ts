import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_POLICY, expiredOf, type Policy, policyOf } from "../../services/history/manifest/policy.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { policy, upTo } from "./kept.js";

const HOUR_MS = 3_600_000;
/** A Wednesday in a leap year. */
const NOW_MS = Date.UTC(2028, 2, 1, 10, 30);

const changesAt = (times: readonly number[]) =>
  times
    .map((fromMs, at) => ({ first: at + 1, last: at + 1, fromMs, untilMs: times[at + 1] ?? 2 * NOW_MS, sizeBytes: 10 }))
    .reverse();

function keptBy(rules: Policy, changes: ReturnType<typeof changesAt>, nowMs = NOW_MS) {
  const expired = new Set(expiredOf(rules, changes, nowMs));
  return changes.filter((each) => !expired.has(each));
}

const EVERY_HALF_HOUR = changesAt(upTo(0, -40_000).map((back) => NOW_MS + (back * HOUR_MS) / 2));

for (const [rules, kept] of [
  [{ hourly: 3 }, ["2028-03-01T09:00", "2028-03-01T08:00"]],
  [{ daily: 2 }, ["2028-03-01T00:00", "2028-02-29T00:00"]],
  [{ weekly: 2 }, ["2028-02-28T00:00", "2028-02-21T00:00"]],
  [{ monthly: 2, yearly: 2 }, ["2028-03-01T00:00", "2028-02-01T00:00", "2028-01-01T00:00", "2027-01-01T00:00"]],
  [{ last: 3 }, ["2028-03-01T09:30"]],
  [{ withinMs: HOUR_MS + 1 }, ["2028-03-01T09:30", "2028-03-01T09:00"]],
  [{ bytesMax: 39 }, ["2028-03-01T09:30"]],
  [{ daily: 9, bytesMax: 30 }, ["2028-03-01T00:00"]],
  [{ last: 1, bytesMax: 1 }, []],
] as const)
  test(`H3: what ${JSON.stringify(rules)} keeps beside the two newest`, () => {
    const times = keptBy(policy(rules), EVERY_HALF_HOUR).map(({ fromMs }) =>
      new Date(fromMs).toISOString().slice(0, 16),
    );
    assert.deepEqual(times, ["2028-03-01T10:30", "2028-03-01T10:00", ...kept]);
  });

test("retention that runs again and again keeps what one late run keeps", () => {
  const random = randomFrom(1);
  const all = changesAt(
    upTo(600)
      .map(() => Math.floor(NOW_MS - random() ** 4 * 10_000 * HOUR_MS))
      .sort(),
  );
  let kept: typeof all = [];
  for (const change of all.toReversed()) kept = keptBy(DEFAULT_POLICY, [change, ...kept], change.fromMs);
  assert.deepEqual(keptBy(DEFAULT_POLICY, kept), keptBy(DEFAULT_POLICY, all));
  assert(kept.length < all.length / 2);
});

test("the policy of the deepest tree applies, by whole names", () => {
  const policies = ["logs", "", "logs/audit"].map((path) => policy({ path }));
  const paths = ["logs", "logs2/a", "logs/audit/a", "logs/audit.txt"];
  assert.deepEqual(
    paths.map((path) => policyOf(policies, path)?.path),
    ["logs", "", "logs/audit", "logs"],
  );
});
