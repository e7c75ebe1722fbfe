import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type CapturedStateSchema, SnapshotRole, type SnapshotSchema } from "#gen/snapshot_service_pb.js";
import { contentTimeOf } from "../../history/snapshots/captured-states.js";
import type { CapturedTree } from "../../model/captured-state.js";
import type { Snapshot } from "../../model/snapshot.js";
import { shownExcludes } from "../capture/messages.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Rights } from "../grpc/rights.js";

const ROLES = {
  "restore point": SnapshotRole.RESTORE_POINT,
  precaution: SnapshotRole.PRECAUTION,
  "good state": SnapshotRole.GOOD_STATE,
  "former good state": SnapshotRole.FORMER_GOOD_STATE,
};

type IsSuspect = (snapshot: Snapshot) => boolean;

/** How long a call waits for snapshots to be judged. It is well below the deadline that clients give a call. */
export const JUDGEMENT_MS_MAX = 5_000;

/**
 * Returns a test for whether one of `snapshots` is *suspect*: it holds a content that an alarm counts as ruined. An
 * alarm is ignored if the caller may read nothing in its tree.
 */
export async function suspectsFor(
  { alarms }: ApiDependencies,
  rights: Rights,
  snapshots: readonly Snapshot[],
): Promise<IsSuspect> {
  const lists = await alarms.suspectsAmong(snapshots, JUDGEMENT_MS_MAX);
  const ids = new Set(lists.flatMap((each) => (rights.mayReadIn(each.tree) ? each.snapshots : [])));
  return ({ id }) => ids.has(id);
}

export function toSnapshot(
  snapshot: Snapshot,
  rights: Rights,
  isSuspect?: IsSuspect,
  captures?: readonly CapturedTree[],
): MessageInitShape<typeof SnapshotSchema> {
  const { id, name, path, timeMs, expireMs, identity, exclude, hasCapture, leftOut, uncaptured } = snapshot;
  const { unsteadyDirectories: unsteady = [] } = snapshot;
  const mayReadAll = rights.mayReadAll(path);
  const pathHidden = path !== "" && !rights.mayRead(path);
  return {
    name,
    snapshotId: String(id),
    path: pathHidden ? "" : path,
    pathHidden,
    createTime: timestampFromMs(timeMs),
    contentTime: timestampFromMs(contentTimeOf(snapshot, captures)),
    expireTime: expireMs === undefined ? undefined : timestampFromMs(expireMs),
    editTime: snapshot.erased && timestampFromMs(snapshot.erased.timeMs),
    identity,
    exclude: mayReadAll ? shownExcludes(exclude, rights) : [],
    role: snapshot.role && ROLES[snapshot.role.is],
    suspect: isSuspect?.(snapshot) ?? false,
    captured: hasCapture,
    leftOutCount: BigInt(mayReadAll ? leftOut : 0),
    unsteadyCount: BigInt(mayReadAll ? (snapshot.unsteady ?? 0) : 0),
    uncapturedPaths: uncaptured.filter((each) => rights.mayRead(each)),
    unsteady: unsteady.some((each) => rights.mayReadIn(each)),
    unsteadyDirectories: unsteady.filter((each) => rights.mayRead(each)),
  };
}

/**
 * Lists the states of trees that captures (scans of the live files) have recorded, oldest first. Old states are merged
 * to save space, and lose their `counts`. Those are omitted, because they no longer describe a single capture.
 */
export const toCapturedStates = (trees: readonly CapturedTree[]): MessageInitShape<typeof CapturedStateSchema>[] =>
  trees
    .flatMap(({ path, states }) =>
      states.flatMap(({ counts, ...state }) => (counts ? { path, ...state, ...counts } : [])),
    )
    .sort((left, right) => left.timeMs - right.timeMs)
    .map((state) => ({
      path: state.path,
      createTime: timestampFromMs(state.timeMs),
      confirmTime: timestampFromMs(state.lastMs),
      operationId: state.operation ?? "",
      entriesNew: BigInt(state.added),
      entriesChanged: BigInt(state.changed),
      entriesDeleted: BigInt(state.deleted),
      leftOutCount: BigInt(state.leftOut),
      uncapturedPaths: [...state.uncaptured],
    }));
