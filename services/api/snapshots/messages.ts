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
  waitMsMax = JUDGEMENT_MS_MAX,
): Promise<IsSuspect> {
  const lists = await alarms.suspectsAmong(snapshots, waitMsMax);
  const ids = new Set(lists.flatMap((each) => (rights.mayReadIn(each.tree) ? each.snapshots : [])));
  return ({ id }) => ids.has(id);
}

/** The fields of a snapshot's message that say what it covers, and since when. */
export function toOutline(snapshot: Snapshot, rights: Rights, isSuspect?: IsSuspect) {
  const { name, path, role, hasCapture, timeMs } = snapshot;
  const pathHidden = path !== "" && !rights.mayRead(path);
  const shown = { name, path: pathHidden ? "" : path, pathHidden, createTime: timestampFromMs(timeMs) };
  const suspect = isSuspect?.(snapshot) ?? false;
  return { ...shown, suspect, role: role ? ROLES[role.is] : SnapshotRole.UNSPECIFIED, captured: hasCapture };
}

export function toSnapshot(
  snapshot: Snapshot,
  rights: Rights,
  isSuspect?: IsSuspect,
  captures?: readonly CapturedTree[],
): MessageInitShape<typeof SnapshotSchema> {
  const { id, path, expireMs, identity, exclude, leftOut, uncaptured } = snapshot;
  const { unsteadyDirectories: unsteady = [] } = snapshot;
  const mayReadAll = rights.mayReadAll(path);
  return {
    ...toOutline(snapshot, rights, isSuspect),
    snapshotId: String(id),
    contentTime: timestampFromMs(contentTimeOf(snapshot, captures)),
    expireTime: expireMs === undefined ? undefined : timestampFromMs(expireMs),
    editTime: snapshot.erased && timestampFromMs(snapshot.erased.timeMs),
    identity,
    labels: { ...snapshot.labels },
    exclude: mayReadAll ? shownExcludes(exclude, rights) : [],
    leftOutCount: BigInt(mayReadAll ? leftOut : 0),
    unsteadyCount: BigInt(mayReadAll ? (snapshot.unsteady ?? 0) : 0),
    uncapturedPaths: uncaptured.filter((each) => rights.mayRead(each)),
    unsteady: unsteady.some((each) => rights.mayReadIn(each)),
    unsteadyDirectories: unsteady.filter((each) => rights.mayRead(each)),
  };
}

/**
 * Lists the states of trees that captures (scans of the live files) have recorded. Old states are merged to save space,
 * and lose their `counts`. Those are omitted, because they no longer describe a single capture.
 */
export const listedStatesOf = (trees: readonly CapturedTree[]) =>
  trees.flatMap(({ path, states }) =>
    states.flatMap(({ counts, ...state }) => (counts ? { path, ...state, ...counts } : [])),
  );

export type ListedState = ReturnType<typeof listedStatesOf>[number];

export const toCapturedState = (state: ListedState): MessageInitShape<typeof CapturedStateSchema> => ({
  path: state.path,
  createTime: timestampFromMs(state.timeMs),
  confirmTime: timestampFromMs(state.lastMs),
  operationId: state.operation ?? "",
  entriesNew: BigInt(state.added),
  entriesChanged: BigInt(state.changed),
  entriesDeleted: BigInt(state.deleted),
  leftOutCount: BigInt(state.leftOut),
  uncapturedPaths: [...state.uncaptured],
});
