import assert from "node:assert/strict";
import test from "node:test";
import { deletedBefore } from "../../services/past/last-deletion.js";

const MINUTE_MS = 60_000;

/** All times are minutes. A state is when a capture found it, and when one last did. */
function pointsOf(found: number[], point: number, ...states: [number, number][]): number[] {
  const captures = states.map(([from, to]) => ({ path: "", timeMs: from * MINUTE_MS, lastMs: to * MINUTE_MS }));
  const deletions = found.map((at) => ({ firstMs: at * MINUTE_MS, lastMs: at * MINUTE_MS, files: 1, isOutside: true }));
  return deletedBefore("tree", point * MINUTE_MS, deletions, captures).parts.map(
    ({ timeMs }) => (timeMs + 1) / MINUTE_MS,
  );
}

test("each earlier capture of a deletion gets one point, however late the next one came", () => {
  assert.deepEqual(pointsOf([21, 20, 10], 2_000, [1, 1], [10, 10], [21, 21]), [21, 10]);
});

test("what went before an hour of captures without a deletion is another deletion", () => {
  assert.deepEqual(pointsOf([10], 100, [1, 1], [10, 90]), []);
  assert.deepEqual(pointsOf([95, 10], 100, [1, 1], [10, 10], [90, 90], [95, 95]), [95]);
});

test("without known captures each deletion counts, and of many the newest and the oldest are named", () => {
  assert.deepEqual(pointsOf([7, 6, 5, 4, 3, 2, 1], 100), [7, 6, 5, 4, 1]);
});
