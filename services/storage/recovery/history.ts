/**
 * Reconstructs from the journals which operations had committed before a power cut. For each path that it changes, a
 * record names its base (the previous committed operation) and an epoch (a fencing token that grows with each writer of
 * the path).
 */
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { byEpoch } from "../../model/record.js";

/** The fields of a journal record that are needed to decide whether it has committed. */
export interface Recorded {
  readonly operation: OperationId;
  /** The leader (last operation) of its group commit. Aborting the leader aborts the whole group. */
  readonly leader?: OperationId | undefined;
  readonly changes: readonly {
    readonly path: FilePath;
    readonly epoch: number;
    readonly baseOperation: OperationId;
    /** Orders the changes of a group, which share an epoch. */
    readonly baseRevision?: number;
  }[];
  /**
   * The record is known to have committed. It lies before its journal's checkpoint, the position at which recovery
   * starts, and was read only as evidence about other records.
   */
  readonly isResolved?: boolean;
}

/**
 * The evidence from a path's baton (ownership record). Every operation with an epoch below `epoch` had committed or
 * been aborted, and `last` was the newest committed one. This stays true even if the power cut has rolled the baton
 * back to an older state.
 */
export interface BatonWitness {
  readonly epoch: number;
  readonly last: OperationId;
}

/** What is known beside the records that were read. */
export interface CommitEvidence {
  readonly witnesses: ReadonlyMap<FilePath, BatonWitness>;
  /** Whether the record of `operation` may lie before a checkpoint, in a part that was not read. */
  isUnread(operation: OperationId): boolean;
}

const NOTHING_MORE: CommitEvidence = { witnesses: new Map(), isUnread: () => false };

export interface PathHistory {
  /** The committed operations that were read, oldest first. */
  readonly chain: readonly OperationId[];
  /** The newest committed operation. If `chain` is empty, this is the base of the oldest record that was read. */
  readonly head: OperationId;
  /** The highest epoch of any record, whether it committed or not. */
  readonly epoch: number;
}

export interface CommitHistory {
  readonly paths: ReadonlyMap<FilePath, PathHistory>;
  /**
   * Operations that did not commit, but have a record and no abort record. The caller must write their aborts, or a
   * later recovery could treat them as committed.
   */
  readonly leftOut: readonly OperationId[];
}

/** The journals contradict each other: a record was lost or damaged. */
export class HistoryError extends Error {}

/**
 * Subtracted from a witness's epoch for sorting. A witness of epoch n then sorts between the records of n - 1 and n.
 */
const WITNESS_BEFORE = 0.5;

interface Step {
  readonly operation: OperationId;
  readonly epoch: number;
  readonly base: OperationId;
  readonly baseRevision?: number;
}

/**
 * Decides which operations are committed after a power cut, when unsynced renames may have been lost.
 *
 * A record is durable before its commit point, and an abort before a failure is reported. So a recorded operation is
 * committed unless there is evidence against it:
 *
 * - an abort of it, or of its group's leader, is durable in any journal; or
 * - a record with a later epoch on one of its paths does not have it as an ancestor. That later writer had resolved
 *   all earlier operations, and built on the newest committed one.
 *
 * A baton counts like a record that has the baton's epoch and is based on its `last` operation.
 */
export function commitHistoryOf(
  records: readonly Recorded[],
  aborted: ReadonlySet<OperationId>,
  known: CommitEvidence = NOTHING_MORE,
): CommitHistory {
  const steps = new Map<FilePath, Step[]>();
  for (const { operation, changes } of records) {
    for (const { path, epoch, baseOperation, baseRevision = 0 } of changes) {
      const list = steps.get(path) ?? [];
      list.push({ operation, epoch, base: baseOperation, baseRevision });
      steps.set(path, list);
    }
  }
  const out = new Set<OperationId>(aborted);
  // An aborted leader aborts its whole group. Some members may have no abort of their own, because a slow replica wrote
  // their records after another replica had aborted the group.
  for (const { operation, leader } of records) if (leader && aborted.has(leader)) out.add(operation);
  for (const [path, list] of steps)
    for (const operation of leftOutOf(list, known.witnesses.get(path))) out.add(operation);
  for (const { operation, isResolved } of records)
    if (isResolved && out.has(operation))
      throw new HistoryError(
        `a checkpoint says that ${operation} committed, but it was aborted or a later record is not built on it`,
      );
  const paths = new Map<FilePath, PathHistory>();
  for (const [path, list] of steps) {
    const chain = chainOf(path, list, out, known);
    paths.set(path, { chain, head: chain.at(-1) ?? oldest(list).base, epoch: highest(list) });
  }
  const leftOut = records.map(({ operation }) => operation).filter((each) => out.has(each) && !aborted.has(each));
  return { paths, leftOut };
}

const highest = (list: readonly Step[]): number => list.reduce((most, { epoch }) => Math.max(most, epoch), 0);

/** The record of the lowest epoch. Its base is the head if none of the records that were read has committed. */
const oldest = (list: readonly Step[]): Step => list.reduce((left, right) => (byEpoch(right, left) < 0 ? right : left));

/**
 * The operations on one path that cannot have committed, because some later record does not have them as an ancestor.
 */
function leftOutOf(list: Step[], witness: BatonWitness | undefined): OperationId[] {
  const byOperation = new Map(list.map((step) => [step.operation, step]));
  const all = witness
    ? [...list, { operation: NO_OPERATION, epoch: witness.epoch - WITNESS_BEFORE, base: witness.last }]
    : list;
  const out: OperationId[] = [];
  // Walk from the newest epoch down. `allowed` holds the common ancestors of all records visited so far.
  let allowed: Set<OperationId> | undefined;
  for (const step of all.toSorted((left, right) => byEpoch(right, left))) {
    const isWitness = step.operation === NO_OPERATION;
    if (allowed && !allowed.has(step.operation) && !isWitness) out.push(step.operation);
    // The step is in `allowed`, so all later records descend from it. Their older ancestors are then exactly its
    // ancestors, and intersecting with those would not change `allowed`.
    else if (allowed && !isWitness) continue;
    const ancestors = new Set<OperationId>();
    for (let at = byOperation.get(step.base); at && !ancestors.has(at.operation); at = byOperation.get(at.base))
      ancestors.add(at.operation);
    allowed = allowed ? intersection(allowed, ancestors, step.epoch, byOperation) : ancestors;
  }
  return out;
}

/** Removes from `allowed` the operations up to `epoch` that are not among `ancestors`. */
function intersection(
  allowed: Set<OperationId>,
  ancestors: Set<OperationId>,
  epoch: number,
  byOperation: ReadonlyMap<OperationId, Step>,
): Set<OperationId> {
  // The cast is safe, because `allowed` holds only operations that were found in `byOperation`.
  const isAbove = (operation: OperationId) => (byOperation.get(operation) as Step).epoch > epoch;
  return new Set([...allowed].filter((operation) => isAbove(operation) || ancestors.has(operation)));
}

function chainOf(path: FilePath, list: Step[], out: ReadonlySet<OperationId>, known: CommitEvidence): OperationId[] {
  const chain: OperationId[] = [];
  for (const step of list.toSorted(byEpoch)) {
    if (out.has(step.operation)) continue;
    // Each committed record must build on the previous one. The first must either have no base, or a base in the part
    // of the journals that was not read.
    const isOn =
      chain.length > 0 ? step.base === chain.at(-1) : step.base === NO_OPERATION || known.isUnread(step.base);
    if (!isOn)
      throw new HistoryError(
        `${step.operation} on ${path} is built on ${step.base}, but ${chain.at(-1)} came before it`,
      );
    chain.push(step.operation);
  }
  return chain;
}
