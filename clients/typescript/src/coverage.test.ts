import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs, timestampFromMs } from "@bufbuild/protobuf/wkt";
import { ageText, coverageOf } from "./coverage.js";
import { CaptureScheduleSchema, CaptureState } from "./gen/safefile/v1/capture_service_pb.js";
import { ListSnapshotsResponseSchema, SnapshotRole } from "./gen/safefile/v1/snapshot_service_pb.js";

const HOUR_MS = 3_600_000;
const NOW_MS = 1_000 * HOUR_MS;
const ago = (hours: number) => timestampFromMs(NOW_MS - hours * HOUR_MS);
const hourly = (path: string, lastCapture?: MessageInitShape<typeof CaptureScheduleSchema>["lastCapture"]) =>
  create(CaptureScheduleSchema, {
    path,
    interval: durationFromMs(HOUR_MS),
    updateTime: ago(100),
    lastCapture,
  } as object);

test("each tree has its last capture, and those that are late, fail or lack entries come first", () => {
  const failed = { endTime: ago(0.5), error: { message: "The volume is full." } };
  const old = { endTime: ago(1), progress: { state: CaptureState.SUCCEEDED } };
  const schedules = [hourly("a"), hourly("ab"), hourly("full", failed), hourly("upgraded", old)];
  const listed = create(ListSnapshotsResponseSchema, {
    captures: [
      { path: "ab", confirmTime: ago(3) },
      { path: "a", confirmTime: ago(1.5) },
      { path: "full", confirmTime: ago(1.5) },
      { path: "once", confirmTime: ago(50), leftOutCount: 2n },
      // A capture of a subtree does not cover its parent.
      { path: "ab/part", confirmTime: ago(0) },
    ],
  });
  const found = coverageOf("", schedules, listed, NOW_MS);
  assert.deepEqual(
    found.map(({ path, captureMs, problem }) => [path, (NOW_MS - captureMs!) / HOUR_MS, problem]),
    [
      ["ab", 3, "the next one is late"],
      ["full", 1.5, "the last attempt has failed: The volume is full."],
      ["once", 50, "it has left out 2 entries"],
      ["a", 1.5, ""],
      ["upgraded", 1, ""],
    ],
  );
});

test("a path has the restore points of the trees above it, but not the snapshots of alarms", () => {
  const roles = [
    SnapshotRole.RESTORE_POINT,
    SnapshotRole.PRECAUTION,
    SnapshotRole.GOOD_STATE,
    SnapshotRole.UNSPECIFIED,
  ];
  const snapshots = roles.map((role) => ({ name: SnapshotRole[role], path: "a", role }));
  const found = coverageOf(
    "a/b",
    [hourly("a"), hourly("c")],
    create(ListSnapshotsResponseSchema, { snapshots }),
    NOW_MS,
  );
  assert.deepEqual(
    found.map(({ path, restorePoints }) => [path, ...restorePoints.map(({ name }) => name)]),
    [["a", "RESTORE_POINT", "UNSPECIFIED"]],
  );
  assert.deepEqual([-5, 119_000, 49 * HOUR_MS].map(ageText), ["just now", "119 seconds ago", "2 days ago"]);
});

test("a caller that may read only a part of a tree has its restore points, and hears of its alarm", () => {
  const hidden = { pathHidden: true, captured: true, createTime: ago(2) };
  const snapshots = [SnapshotRole.RESTORE_POINT, SnapshotRole.GOOD_STATE].map((role) => ({ ...hidden, role }));
  const [{ path, captureMs, restorePoints, problem } = assert.fail(), ...more] = coverageOf(
    "a/b",
    [],
    create(ListSnapshotsResponseSchema, { snapshots }),
    NOW_MS,
  );
  assert.deepEqual([path, captureMs, restorePoints.length, more], ["a/b", NOW_MS - 2 * HOUR_MS, 1, []]);
  assert.match(problem, /open alarm/);
});

test("the captures and snapshots of a path do not count for a tree above it, whichever has the schedule", () => {
  const listed = create(ListSnapshotsResponseSchema, {
    captures: [
      { path: "", confirmTime: ago(5) },
      { path: "a", confirmTime: ago(1) },
    ],
    snapshots: [{ path: "a", captured: true, createTime: ago(1) }],
  });
  const found = (scheduled: string) =>
    coverageOf("a/b", [hourly(scheduled)], listed, NOW_MS).map(({ path, captureMs, restorePoints, problem }) => [
      path,
      (NOW_MS - captureMs!) / HOUR_MS,
      restorePoints.length,
      problem,
    ]);
  assert.deepEqual(found("a"), [
    ["a", 1, 1, ""],
    ["", 5, 0, ""],
  ]);
  assert.deepEqual(found(""), [
    ["", 5, 0, "the next one is late"],
    ["a", 1, 1, ""],
  ]);
});
