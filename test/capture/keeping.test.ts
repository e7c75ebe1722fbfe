/** Which of its own snapshots the service keeps, over times that no test can wait for. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withinLimit } from "../../services/capture/alarms/provisional-snapshots.js";
import { type Keep, keptBy } from "../../services/model/restore-points.js";
import type { Snapshot } from "../../services/model/snapshot.js";

function kept(keep: Partial<Keep>, times: readonly string[]): string[] {
  const points = times.map((time) => ({ time, timeMs: Date.parse(`${time}Z`) }));
  const some = keptBy({ last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0, ...keep }, points);
  return points.flatMap((each) => (some.has(each) ? each.time : []));
}

test("each rule keeps the newest capture of its periods, and skips periods without one", () => {
  // The 3rd of January 2027 is a Sunday.
  const times = ["2026-10-05T08:00", "2026-10-31T23:59", "2026-12-28T00:00", "2027-01-03T23:10", "2027-01-03T23:50"];
  const all = [...times, "2027-01-04T00:10", "2027-01-04T09:00", "2027-01-04T09:30"];
  const at = (...places: number[]) => places.map((each) => all[each]);
  assert.deepEqual(kept({ last: 2 }, all), at(6, 7));
  assert.deepEqual(kept({ hourly: 3 }, all), at(4, 5, 7));
  assert.deepEqual(kept({ daily: 3 }, all), at(2, 4, 7));
  assert.deepEqual(kept({ weekly: 3 }, all), at(1, 4, 7));
  assert.deepEqual(kept({ monthly: 3, last: 2 }, all), at(1, 2, 6, 7));
  assert.deepEqual(kept({ monthly: 4 }, all), at(0, 1, 2, 7), "a rule with places left keeps the oldest");
  assert.deepEqual(kept({ last: 1 }, ["2099-01-01T00:00", "2027-01-01T00:00"]), ["2027-01-01T00:00"]);
});

test("precautions are bounded for each tree", () => {
  const left = (all: readonly Snapshot[]) => withinLimit(all, "").map(({ id }) => id);
  const all = Array.from({ length: 17 }, (_, id) => ({ id, path: "", role: { is: "precaution" } }) as Snapshot);
  assert.deepEqual(left(all), [...all.keys()].toSpliced(1, 1));
});
