/**
 * A power cut, and the replay after it. The product's own `commitHistoryOf` decides which records are committed. This
 * file gives it what the journals, checkpoints and batons of the model hold.
 */

import type { OperationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import {
  type BatonWitness,
  type CommitHistory,
  commitHistoryOf,
  HistoryError,
  type PathHistory,
  type Recorded,
} from "../../services/storage/recovery/history.js";
import { type Baton, batonAt, Call, committed, isFinished, isWaiting, live, setBaton } from "./calls.js";
import type { Plant } from "./plants.js";
import { Violation } from "./search.js";
import { incarnationOf, NOTHING, type Operation, type Path, type RecordEntry, type State } from "./state.js";

/** Collects what the journals have after their checkpoints, and what checkpoints and batons say about the rest. */
function historyIn(state: State, plant: Plant | undefined): CommitHistory {
  const named = [...state.checkpoints.values()].flatMap(({ foreignAborts }) => foreignAborts);
  const aborted = new Set(named as OperationId[]);
  const read = new Map<Operation, Recorded>();
  const counts = new Map<string, number>();
  const isCutOff = ({ leader, changes }: RecordEntry): boolean =>
    leader !== undefined && changes.some(({ base }) => !read.has(base) && state.recordOf(base)?.leader === leader);
  for (const entry of state.journal) {
    const count = (counts.get(entry.by) ?? 0) + 1;
    counts.set(entry.by, count);
    if (count <= (state.checkpoints.get(entry.by)?.upTo ?? 0)) continue;
    if ("abort" in entry) aborted.add(entry.abort as OperationId);
    else if (plant === "the rest of a group counts" || !isCutOff(entry))
      read.set(entry.record, recorded(state, entry.record, undefined, plant));
  }
  const witnesses = new Map<FilePath, BatonWitness>();
  const lowest = new Map<Path, number>();
  for (const { changes } of read.values())
    for (const { path, epoch } of changes) lowest.set(path, Math.min(epoch, lowest.get(path) ?? epoch));
  if (plant !== "no witness") for (const [path, epoch] of lowest) readBaton(state, path, epoch, read, witnesses);
  // Of a record before a checkpoint, only the changes of some paths are read.
  const isUnread = (operation: OperationId): boolean =>
    !read.has(operation) || read.get(operation)?.isResolved === true;
  return commitHistoryOf([...read.values()], aborted, { witnesses, isUnread });
}

function recorded(state: State, operation: Operation, only?: Path, plant?: Plant): Recorded {
  const changes = (state.recordOf(operation)?.changes ?? [])
    .filter(({ path, kind }) => (only === undefined || path === only) && kind !== "look")
    .map(({ path, epoch, base, place = 0 }) => ({
      ...{ path: path as FilePath, epoch, baseOperation: base as OperationId },
      baseRevision: plant === "no order within a group" ? 0 : place,
    }));
  const leader = plant === "an abort holds for one record" ? undefined : state.recordOf(operation)?.leader;
  const known = { operation: operation as OperationId, leader: leader as OperationId | undefined, changes };
  return { ...known, ...(only !== undefined && { isResolved: true }) };
}

/** Reads the records of a path that lie between those already read, starting from the baton and from their bases. */
function readBaton(
  state: State,
  path: Path,
  lowest: number,
  read: Map<Operation, Recorded>,
  witnesses: Map<FilePath, BatonWitness>,
): void {
  const on = (operation: Operation) => read.get(operation)?.changes.find((change) => change.path === path);
  const readBack = (from: Operation): void => {
    for (let at = from; at !== NOTHING && !on(at); ) {
      const [step] = recorded(state, at, path).changes;
      if (!step || step.epoch < lowest) return;
      const known = read.get(at)?.changes ?? [];
      read.set(at, { operation: at as OperationId, changes: [...known, step], isResolved: true });
      at = step.baseOperation;
    }
  };
  for (const { changes } of [...read.values()])
    for (const change of changes) if (change.path === path && change.epoch > lowest) readBack(change.baseOperation);
  const seen = batonAt(state, path);
  if (!seen) return;
  if (seen.epoch >= lowest) readBack(seen.last);
  if (isFinished(seen)) witnesses.set(path as FilePath, { epoch: seen.epoch + 1, last: seen.last as OperationId });
  else if (!seen.owner.endsWith("r"))
    witnesses.set(path as FilePath, { epoch: seen.epoch, last: seen.last as OperationId });
}

/** The history of one path, as a replica reads it before it redoes anything. */
export const readHistory = (path: Path, plant: Plant | undefined): Call<PathHistory> =>
  new Call(`read the history of ${path}`, (state) => {
    const known = historyIn(state, plant).paths.get(path as FilePath);
    if (!known) throw new Violation(`I1: the journals know nothing of ${path}`);
    return known;
  });

/** Cuts the power so that only `names` are left, lets one replica replay, and checks what every replay must keep. */
export function cutAndReplay(state: State, names: ReadonlyMap<string, string>, plant: Plant | undefined): State {
  const after = state.copy();
  after.names.clear();
  after.settled.clear();
  for (const [name, value] of names) after.names.set(name, value);
  const waiting = waitingIn(after);
  const kept = [...waiting.values()].map(({ last }) => `${committed(last)}/`);
  const isKept = (name: string): boolean =>
    plant === "leftovers kept" ||
    (plant !== "what waits is removed" && kept.some((each) => `${name}/`.startsWith(each)));
  for (const name of names.keys())
    if (/^(staging\/.*|committed|fenced)\//.test(name) && !isKept(name)) after.names.delete(name);
  const history = read(after, plant);
  for (const abort of history.leftOut) after.journal.push({ by: "Z", abort });
  for (const [path, { chain, head, epoch }] of history.paths) {
    after.heads.set(path, chainOf(state, path, chain, head));
    // A record of a later epoch shows that the path was published, and that the cut has brought its baton back.
    if ((waiting.get(path)?.epoch ?? 0) > (plant === "what was published waits again" ? 0 : epoch)) continue;
    const left = after.leftBy(head, path);
    if (left === undefined) after.names.delete(live(path));
    else after.names.set(live(path), left);
    const highest = plant === "epoch of the head" ? epochOf(after, head, path) : epoch;
    const seen = batonAt(after, path)?.epoch ?? 0;
    setBaton(after, path, { epoch: Math.max(seen, highest) + 1, owner: head, last: head });
    after.names.set(`born/${path}`, "births/lost");
  }
  assertKept(state, after);
  after.synced = new Map(after.names);
  return after;
}

/** The waiting batons of operations whose records a checkpoint has passed. No replay repeats their publication. */
function waitingIn(state: State): Map<Path, Baton> {
  const isPassed = (operation: Operation): boolean => {
    const own = state.journal.filter(({ by }) => by === incarnationOf(operation));
    const upTo = state.checkpoints.get(incarnationOf(operation))?.upTo ?? 0;
    return own.slice(0, upTo).some((entry) => "record" in entry && entry.record === operation);
  };
  const batons = [...state.heads.keys()].map((path) => [path, batonAt(state, path)] as const);
  return new Map(
    batons.flatMap(([path, seen]) => (seen && isWaiting(seen) && isPassed(seen.last) ? [[path, seen]] : [])),
  );
}

function read(state: State, plant: Plant | undefined): CommitHistory {
  try {
    return historyIn(state, plant);
  } catch (error) {
    if (error instanceof HistoryError) throw new Violation(`I1: replay refuses the journals: ${error.message}`);
    throw error;
  }
}

const epochOf = (state: State, operation: Operation, path: Path): number =>
  state.recordOf(operation)?.changes.find((change) => change.path === path)?.epoch ?? 0;

/** The part of the history before the records that were read does not change. */
function chainOf(state: State, path: Path, chain: readonly Operation[], head: Operation): readonly Operation[] {
  const before = state.heads.get(path) ?? [];
  const [first] = chain;
  if (first === undefined) return before.slice(0, before.indexOf(head) + 1);
  const base = state.recordOf(first)?.changes.find((change) => change.path === path)?.base ?? NOTHING;
  return [...before.slice(0, before.indexOf(base) + 1), ...chain];
}

/**
 * A replay may add changes that were journaled and not answered. It must lose no committed change, and bring back no
 * aborted one.
 */
function assertKept(before: State, after: State): void {
  for (const [path, chain] of before.heads) {
    const kept = after.heads.get(path) ?? [];
    for (const operation of chain)
      if (!kept.includes(operation)) throw new Violation(`I1: ${operation} on ${path} is lost by a power cut`);
    const isStillToCome = waitingIn(after).has(path) && after.names.has(`${committed(after.head(path))}/${path}`);
    if (!isStillToCome && after.names.get(live(path)) !== after.leftBy(after.head(path), path))
      throw new Violation(`I2: after a power cut ${path} is not what its head left`);
  }
  for (const [operation, outcome] of before.answers)
    if (outcome === "NOT_COMMITTED" && [...after.heads.values()].some((chain) => chain.includes(operation)))
      throw new Violation(`I5: ${operation} was answered NOT_COMMITTED and comes back after a power cut`);
  assertWhole(after);
}

/** An operation on several paths must be in the history of all of them or of none. */
export function assertWhole(state: State): void {
  for (const { record, changes, request } of state.records) {
    const changed = changes.filter(({ kind }) => kind !== "look");
    const done = changed.filter(({ path }) => state.heads.get(path)?.includes(record));
    if (done.length > 0 && done.length < changed.length) throw new Violation(`I17: ${record} is half there`);
    if (request === undefined || done.length === 0) continue;
    const twin = state.records.find((each) => each.request === request && each.record !== record);
    if (twin?.changes.some(({ path }) => state.heads.get(path)?.includes(twin.record)))
      throw new Violation(`I5: request ${request} is committed twice`);
  }
}

export const isFrom = (incarnations: string) => (operation: Operation) =>
  operation !== NOTHING && !operation.endsWith("r") && incarnations.includes(incarnationOf(operation));
