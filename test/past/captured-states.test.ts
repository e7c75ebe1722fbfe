import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_POLICY } from "../../services/history/manifest/policy.js";
import { expiredWithMove } from "../../services/history/retention/move-links.js";
import { lifetimesOf } from "../../services/history/retention/retention.js";
import { BYTES_MAX, STATES_MAX, withState } from "../../services/history/snapshots/captured-states.js";
import { amongTrees, type CapturedTree, capturedUntil } from "../../services/model/captured-state.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { PointCaptures } from "../../services/read/query/point-captures.js";

const START_MS = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;

/** Adds a capture that has ended so many seconds after the start. */
function captured(trees: CapturedTree[], path: string, seconds: number, more: Partial<Options> = {}): CapturedTree[] {
  const { exclude = [], uncaptured = [], isIdle = false } = more;
  const timeMs = START_MS + 1000 * seconds;
  const times = { beginMs: timeMs - 500, timeMs, endMs: timeMs, lastMs: timeMs };
  const state = { ...times, uncaptured, leftOut: uncaptured.length, counts: { added: 1, changed: 0, deleted: 0 } };
  const own = trees.find((each) => each.path === path) ?? { path, exclude, states: [] };
  return [...trees.filter((each) => each !== own), withState(own, state, isIdle)];
}
type Options = { exclude: string[]; uncaptured: string[]; isIdle: boolean };

const lastOf = async (trees: CapturedTree[], path: string, seconds: number) =>
  await (await PointCaptures.at(amongTrees(trees), path, { timeMs: START_MS + 1000 * seconds })).of(path);

test("any number of captures takes bounded room, and the oldest still proves its state", async () => {
  let trees: CapturedTree[] = [];
  for (let at = 0; at < 600; at++) trees = captured(trees, "t", 5 * at, { uncaptured: at === 50 ? ["t/locked"] : [] });
  assert.equal(trees[0]?.states.length, STATES_MAX);
  const doubts = async (seconds: number) => (await lastOf(trees, "t/x", seconds))?.uncaptured;
  assert.deepEqual(
    [await doubts(-1), await doubts(0), await doubts(252), await doubts(255)],
    [undefined, [], ["t/locked"], []],
  );
  // Among merged states a change counts from when it was found, and among recent ones from the end of its capture.
  assert.equal((await lastOf(trees, "t/x", 12))?.foundMs, START_MS + 12_000);
  assert.equal((await lastOf(trees, "t/x", 2_992))?.foundMs, START_MS + 2_990_000);

  const { states } = trees[0] as CapturedTree;
  trees = captured(trees, "t", 3_000, { isIdle: true });
  assert.deepEqual(trees[0]?.states.at(-1), { ...states.at(-1), lastMs: START_MS + 3_000_000 });
  assert.equal(capturedUntil(trees, START_MS + 2_994_000)?.[0]?.states.length, STATES_MAX - 1);

  for (let at = 0; at < 50; at++)
    trees = captured(trees, "t", 4_000 + at, { uncaptured: [`t/${at}${"x".repeat(2_000)}`] });
  assert.ok(JSON.stringify(trees[0]?.states).length <= BYTES_MAX);
  assert.ok(await lastOf(trees, "t/x", 0));
});

test("the newest capture of a path decides, and an older one does not answer for what is excluded by now", async () => {
  let trees = captured(captured([], "", 1), "t/db", 2);
  trees = captured(captured(trees, "t/docs", 3), "t", 4, { exclude: ["cache", "db"] });
  const point = await PointCaptures.at(amongTrees(trees), "", { timeMs: START_MS + 5_000 });
  const deciding = ["other", "t/a", "t/docs/a", "t/db/a", "t/cache/a"].map(
    async (path) => (await point.of(path))?.path,
  );
  assert.deepEqual(await Promise.all(deciding), ["", "t", "t", "t/db", undefined]);
});

test("retention keeps what a captured tree answers at the start of an hour, and never less than without captures", () => {
  // Each change was made a minute before an hour, and found a minute after it.
  const ranges = [1, 2, 3, 4, 5, 6].map((revision) => {
    const hourMs = START_MS + 10 * revision * HOUR_MS;
    const times = { firstTimeMs: hourMs - 60_000, foundMs: hourMs + 60_000 };
    return { first: revision, last: revision, pack: "p", sizeBytes: 10, isClosed: true, generation: 1, ...times };
  });
  const expired = (isCaptured: boolean, rules: object) => {
    const lifetimes = lifetimesOf({ isCaptured }, "t/a" as FilePath, ranges);
    const policy = { ...DEFAULT_POLICY, daily: 0, monthly: 0, withinMs: 0, ...rules };
    return expiredWithMove(policy, lifetimes, ranges, START_MS + 61 * HOUR_MS).map(({ last }) => last);
  };
  assert.deepEqual([expired(false, { hourly: 32 }), expired(true, { hourly: 32 })], [[2, 1], [1]]);
  for (let hourly = 1; hourly < 60; hourly++)
    for (const bytesMax of [0, 30, 40]) {
      const before = expired(false, { hourly, bytesMax });
      assert.ok(expired(true, { hourly, bytesMax }).every((revision) => before.includes(revision)));
    }
});
