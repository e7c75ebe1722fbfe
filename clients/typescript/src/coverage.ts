/**
 * Computes the *coverage* of a tree: when it was last captured (scanned and backed up), and which snapshots it has. The
 * service runs this code for ListCaptureSchedules. The web console imports this file, too, so it must not use Node
 * APIs.
 */
import { create } from "@bufbuild/protobuf";
import { durationMs, type Timestamp, timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import {
  type CaptureSchedule,
  CaptureState,
  type TreeCoverage,
  TreeCoverageSchema,
} from "./gen/safefile/v1/capture_service_pb.js";
import { type ListSnapshotsResponse, type Snapshot, SnapshotRole } from "./gen/safefile/v1/snapshot_service_pb.js";

/**
 * The minimum grace period before a scheduled capture is reported as late. A capture takes time, so it may be overdue
 * by one interval of its schedule or by this long, whichever is more.
 */
const LATE_MS_MIN = 600_000;

export type ListedSnapshot = Pick<
  Snapshot,
  "name" | "path" | "pathHidden" | "role" | "captured" | "createTime" | "suspect"
>;

/** What the coverage needs of an answer of ListSnapshots. */
export interface Listed extends Pick<ListSnapshotsResponse, "captures"> {
  readonly snapshots: readonly ListedSnapshot[];
}

/** One tree that has a schedule, a capture or a snapshot. */
export interface Coverage {
  readonly path: string;
  readonly schedule: CaptureSchedule | undefined;
  /** The end of its last complete capture, in milliseconds since 1970. Undefined when none is recorded. */
  readonly captureMs: number | undefined;
  /** What is wrong with its captures, for people. Empty when nothing is. */
  readonly problem: string;
  /** Whether its schedule fails or is late. */
  readonly isBehind: boolean;
  /**
   * The tree's scheduled and manual snapshots, oldest first. This omits the snapshots that the service takes by itself
   * when it suspects mass deletion or damage.
   */
  readonly restorePoints: readonly ListedSnapshot[];
}

const isWithin = (path: string, tree: string): boolean => tree === "" || `${path}/`.startsWith(`${tree}/`);
const msOf = (time: Timestamp | undefined): number => (time ? timestampMs(time) : 0);

/** `path` and the trees above it. */
const lineOf = (path: string): string[] =>
  path === "" ? [""] : [path, ...lineOf(path.slice(0, Math.max(0, path.lastIndexOf("/"))))];

/** Returns a function that finds the items at and above a tree, in their order. There may be thousands of both. */
function atAndAbove<Item extends { readonly path: string }>(items: readonly Item[]): (tree: string) => Item[] {
  const places = new Map<string, number[]>();
  for (const [at, { path }] of items.entries()) if (!places.get(path)?.push(at)) places.set(path, [at]);
  return (tree) =>
    lineOf(tree)
      .flatMap((each) => places.get(each) ?? [])
      .sort((left, right) => left - right)
      .map((at) => items[at] as Item);
}

/** Whether one of two trees contains the other. */
export const overlaps = (one: string, other: string): boolean => isWithin(one, other) || isWithin(other, one);

/**
 * Returns the coverage of the trees related to `path`, with the trees that have a problem first. `listed` is the answer
 * of ListSnapshots for `path`.
 *
 * The result has each tree at, above or below `path` that has a schedule, a capture or a snapshot. One exception keeps
 * it short: an unscheduled tree below `path` is omitted if another tree in the result contains it.
 *
 * A capture or snapshot of `a` also counts for `a/b`, but not the other way round.
 */
export function coverageOf(
  path: string,
  schedules: readonly CaptureSchedule[],
  listed: Listed,
  nowMs: number,
): Coverage[] {
  // If a snapshot is of a directory above `path` that the caller may not read, the service hides its path. Such a
  // snapshot includes `path`, so treat it as a snapshot of `path`.
  const all = listed.snapshots.map((each) => (each.pathHidden ? { ...each, path } : each));
  const snapshots = all.filter(({ role }) => role === SnapshotRole.UNSPECIFIED || role === SnapshotRole.RESTORE_POINT);
  const hasAlarmAbove = all.some(({ role, pathHidden }) => pathHidden && role === SnapshotRole.GOOD_STATE);
  const trees = new Set(schedules.map((each) => each.path).filter((tree) => overlaps(tree, path)));
  for (const tree of [...new Set([...listed.captures, ...snapshots].map((each) => each.path))].sort())
    if (isWithin(path, tree) || !lineOf(tree).some((above) => trees.has(above))) trees.add(tree);
  if (hasAlarmAbove && trees.size === 0) trees.add(path);
  const scheduleOf = new Map(schedules.map((each) => [each.path, each] as const).reverse());
  const statesOf = atAndAbove(listed.captures);
  const snapshotsOf = atAndAbove(snapshots);
  const coverage = [...trees].map((tree): Coverage => {
    const schedule = scheduleOf.get(tree);
    const states = statesOf(tree).sort((left, right) => msOf(left.confirmTime) - msOf(right.confirmTime));
    const job = schedule?.lastCapture;
    const restorePoints = snapshotsOf(tree);
    // Find the time of the last complete capture. That of a parent tree may be hidden from the caller, and so be
    // missing from `listed.captures`. So also consider the schedule's last job and the last snapshot.
    const jobMs = job?.progress?.state === CaptureState.SUCCEEDED ? msOf(job.endTime) : 0;
    const snapshotMs = msOf(restorePoints.findLast(({ captured }) => captured)?.createTime);
    const captureMs = Math.max(msOf(states.at(-1)?.confirmTime), jobMs, snapshotMs) || undefined;
    const problem = hasAlarmAbove
      ? "a tree above it has an open alarm"
      : problemOf(schedule, captureMs, Number(states.at(-1)?.leftOutCount ?? 0), nowMs);
    const isBehind = problemOf(schedule, captureMs, 0, nowMs) !== "";
    return { path: tree, schedule, captureMs, problem, isBehind, restorePoints };
  });
  return coverage.sort((left, right) => Number(left.problem === "") - Number(right.problem === ""));
}

export const toTreeCoverage = ({ path, schedule, captureMs, problem, restorePoints }: Coverage): TreeCoverage =>
  create(TreeCoverageSchema, {
    path,
    schedule: schedule && { ...schedule, exclude: [], lastCapture: undefined },
    captureTime: captureMs === undefined ? undefined : timestampFromMs(captureMs),
    problem,
    restorePointCount: restorePoints.length,
    oldestRestorePointTime: restorePoints[0]?.createTime,
    newestRestorePointTime: restorePoints.at(-1)?.createTime,
  });

function problemOf(schedule: CaptureSchedule | undefined, captureMs = 0, leftOut: number, nowMs: number): string {
  const { interval, updateTime, lastCapture: job } = schedule ?? {};
  if (job?.error && msOf(job.endTime) >= captureMs) return `the last attempt has failed: ${job.error.message}`;
  const intervalMs = interval ? durationMs(interval) : Number.POSITIVE_INFINITY;
  if (nowMs - Math.max(captureMs, msOf(updateTime)) > intervalMs + Math.max(intervalMs, LATE_MS_MIN))
    return job?.progress?.state === CaptureState.RUNNING
      ? "the next one is late, and under way"
      : "the next one is late";
  return leftOut > 0 ? `it has left out ${leftOut} ${leftOut === 1 ? "entry" : "entries"}` : "";
}

/** Such as "4 minutes ago". */
export function ageText(ageMs: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000, second: 1_000 };
  const [unit, unitMs] = Object.entries(units).find(([, each]) => ageMs >= 2 * each) ?? [];
  return unitMs ? `${Math.floor(ageMs / unitMs)} ${unit}s ago` : "just now";
}
