import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import type { Point as PointMessage } from "#gen/common_pb.js";
import type { ExportTreeRequest, StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { SnapshotNotFoundError } from "../../errors/index.js";
import type { SnapshotCatalog } from "../../history/catalog/catalog.js";
import { isErased } from "../../model/erased-paths.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { withCaptures } from "../../past/lacking.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { Point } from "../../read/query/timeline.js";
import type { Restores } from "../../restore/restores.js";
import { refuse, SECONDS_MIN } from "./fields.js";
import type { Rights } from "./rights.js";

/** How far in the future a requested time may be. This allows for clock skew between callers and replicas. */
const FUTURE_MS_MAX = 60_000;
const SNAPSHOT_NAME = /^[A-Za-z0-9][A-Za-z0-9._:+@-]{0,127}$/;

export interface PointParts {
  readonly restores: Pick<Restores, "timeOf" | "recordOf">;
  readonly history: {
    catalog(): Promise<SnapshotCatalog>;
    rebuiltMs(): Promise<number | undefined>;
  };
}

/** Parses a point in history (a time, an operation or a snapshot) for `path`. Undefined if it is not set. */
export async function readPoint(
  point: Pick<PointMessage, "kind"> | undefined,
  field: string,
  path: FilePath | "",
  rights: Rights,
  { restores, history }: PointParts,
): Promise<Point | undefined> {
  const askedMs = Date.now();
  const kind = point?.kind;
  if (kind?.case === "time") {
    const timeMs = readTime(kind.value, field);
    const isRebuild = timeMs === (await history.rebuiltMs());
    return withCaptures({ timeMs, askedMs, isRebuild }, path, await history.catalog());
  }
  if (kind?.case === "operation") {
    const point = {
      timeMs: await restores.timeOf(kind.value),
      askedMs,
      operation: await restores.recordOf(kind.value),
    };
    return withCaptures(point, path, await history.catalog());
  }
  if (kind?.case !== "snapshot") return undefined;
  const snapshot = await readSnapshot(kind.value, field, path, rights, history);
  return { timeMs: snapshot.timeMs, askedMs, snapshot };
}

/** Finds a snapshot by name, and throws unless it covers `path`. */
export async function readSnapshot(
  name: string,
  field: string,
  path: FilePath | "",
  rights: Rights,
  history: PointParts["history"],
): Promise<Snapshot> {
  const snapshot = await findSnapshot(name, field, rights, history);
  if (!isWithin(path, snapshot.path)) {
    const tree = rights.mayRead(snapshot.path) ? snapshot.path : "another tree";
    refuse(field, `names a snapshot of ${tree}, and ${path || "the whole volume"} does not lie in that`);
  }
  if (isErased(snapshot.erased, path)) refuse(field, `names a snapshot from which a purge has taken ${path}`);
  if (!(await globsOf(snapshot).selects(path, true))) refuse(field, `names a snapshot that excludes ${path}`);
  return snapshot;
}

/**
 * Finds a snapshot by name. It is reported as not found unless the caller may read something in the snapshot's tree, or
 * may delete that tree.
 */
export async function findSnapshot(name: string, field: string, rights: Rights, history: PointParts["history"]) {
  checkSnapshotName(name, field);
  const snapshot = await (await history.catalog()).named(name);
  if (snapshot && rights.mayKnowSnapshots(snapshot.path)) return snapshot;
  if (snapshot) rights.concealed = [snapshot.path];
  throw new SnapshotNotFoundError({ name });
}

export const checkSnapshotName = (name: string, field: string): string =>
  SNAPSHOT_NAME.test(name)
    ? name
    : refuse(field, "must have 1 to 128 ASCII letters, digits or any of ._:+@-, and begin with a letter or a digit");

export function readTime(time: Timestamp, field: string): number {
  const timeMs = timestampMs(time);
  if (timeMs > Date.now() + FUTURE_MS_MAX) refuse(field, "lies in the future");
  if (time.seconds < SECONDS_MIN || time.nanos < 0 || time.nanos >= 1e9) refuse(field, "is no valid timestamp");
  return timeMs;
}

/** The point of the request, and the name of its field. */
export function pointOf({
  point,
}: ExportTreeRequest | StartRestoreRequest): [Pick<PointMessage, "kind"> | undefined, string] {
  if (point.case === "asOfTime") return [{ kind: { case: "time", value: point.value } }, "as_of_time"];
  if (point.case === "asOfOperation") return [{ kind: { case: "operation", value: point.value } }, "as_of_operation"];
  if (point.case === "asOfSnapshot") return [{ kind: { case: "snapshot", value: point.value } }, "as_of_snapshot"];
  return [undefined, "point"];
}
