import { OpenForWritingError, SafeOperationError } from "../../errors/index.js";
import { mayPassAfterMs } from "../../jobs/obstacles.js";
import { inSlices } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import type { LargeProgress, TreeIntent } from "../../model/large-change.js";
import { ancestorsOf, type FilePath, isBelow } from "../../model/paths/path.js";
import type { Receipt } from "../../model/receipt.js";
import type { OperationRecord } from "../../model/record.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { withLosses } from "../attribute-losses.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type RestoreJob, transactionIdOf } from "../job.js";
import { failed, isFileState, type RestoreStep } from "../step.js";
import { doneWith, isInDoubt, type StepExecutor } from "./step-executor.js";

/** If one path makes a restore's transaction fail, it is retried without that path. This is the most such retries. */
const REPEATS_MAX = 2;
/**
 * Exponential backoff: after a failed transaction, the next 1, 2, 4, … transactions are skipped, up to this many. Their
 * steps run individually.
 */
const RESTS_MAX = 16;
/**
 * The time limit of a transaction, as a fraction of `lockWaitMs`. Other writers wait up to `lockWaitMs` for the paths
 * that the transaction locks, so it must end well before. The transaction itself waits for its locks for a fifth of its
 * limit.
 */
const WAIT_SHARE = 1 / 4;

/**
 * A transaction is worthwhile for at least `restoreGroupMin` steps. It is also used for fewer steps, if their files
 * total at least `restoreGroupMin * STEP_BYTES`.
 */
const STEP_BYTES = 64 * 1024;

/** Gives the result of a step in a committed transaction; undefined if that has not changed the step's path. */
export type StepResults = (step: RestoreStep) => Promise<RestoreStep | undefined>;

export async function resultsOf(
  { journals, heads }: Pick<RestoreDependencies, "journals" | "heads">,
  { operation, large, changes: first }: OperationRecord,
  named = first,
): Promise<StepResults> {
  const isWhole = named.length >= (large?.changeCount ?? 0);
  const revisions = new Map<FilePath, number>();
  for await (const { changes } of isWhole ? [{ changes: named }] : journals.packed.partsOf(operation))
    for (const { path, revision } of changes) revisions.set(path, revision);
  return async (step) => {
    const revision = revisions.get(step.path);
    if (!revision) return undefined;
    const isLink = step.change?.hardLink?.of !== undefined;
    const made = isLink ? await heads.headAt(step.path, operation, revision).catch(ignoreDamage) : undefined;
    return doneWith(step, revision, made?.change.content);
  };
}

/** Takes out the hard links to files that are restored only after the transaction. They then follow those files. */
function dropEarlyLinks(intents: Map<FilePath, TreeIntent>, steps: readonly RestoreStep[]): void {
  const later = new Set(steps.flatMap(({ path, change }) => (change?.hardLink && !intents.has(path) ? path : [])));
  for (const { path, change } of later.size > 0 ? steps : [])
    if (change?.hardLink?.of && later.has(change.hardLink.of)) intents.delete(path);
}

/** Takes out the files that programs are writing, and the removals of their directories. */
function dropInUse(intents: Map<FilePath, TreeIntent>, { uses }: OpenForWritingError): void {
  for (const path of uses.map((use) => use.path as FilePath)) {
    intents.delete(path);
    for (const above of ancestorsOf(path)) if (intents.get(above)?.kind === "REMOVE_DIRECTORY") intents.delete(above);
  }
}

/**
 * Runs the steps of a restore in large transactions. Unless space is low, this is only an optimization: a step that is
 * left out of its transaction, for any reason, then runs individually and gets its own result.
 */
export class TransactionExecutor {
  private rests = { left: 0, next: 1 };

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly executor: StepExecutor,
    private readonly onStaged: (files: number, bytes: number) => void,
  ) {}

  /**
   * Runs `steps` as one transaction, and returns the results of those that need not be run individually. Throws as
   * `StepExecutor.carryOut` does. A bulk (`isBulk`) transaction is repeated only without files in use, since
   * the caller falls back to smaller ones.
   */
  async carryOut(
    transaction: number,
    steps: readonly RestoreStep[],
    signal: AbortSignal,
    isBulk = false,
  ): Promise<Map<RestoreStep, RestoreStep>> {
    const { dependencies, executor } = this;
    // The planner sets `roomBytes` when space is low. Then always use a transaction, because a step that runs
    // individually also copies its file into the history, and so needs twice the space.
    const isTight = steps[0]?.roomBytes !== undefined;
    const { restoreGroupMin } = dependencies.limits;
    const isLarge = steps.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) >= restoreGroupMin * STEP_BYTES;
    const stepsMin = isTight || isLarge ? 1 : restoreGroupMin;
    if (steps.length < stepsMin || (!isTight && (isBulk ? this.rests.left : this.rests.left--) > 0)) return new Map();
    const intents = await this.intentsOf(steps);
    dropEarlyLinks(intents, steps);
    // If a look fails, each step runs individually, and reports what fails then.
    const narrowed = await asHint(executor.arrivals.guardAll(steps, intents));
    if (!narrowed) return new Map();
    const counted = steps.filter(({ path, serves }) => !serves && intents.has(path));
    const bytes = counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const onStaged = (share: number) => this.onStaged(Math.round(share * counted.length), Math.round(share * bytes));
    for (let repeats = 0; intents.size >= stepsMin; repeats++) {
      let receipt: Receipt;
      try {
        receipt = await executor.withRetries(
          () => this.submit(transaction, [...intents.values()], signal, onStaged, isTight),
          signal,
          false,
        );
      } catch (error) {
        if (executor.isEndedBy(error, signal)) throw error;
        if (isInDoubt(error) || (error instanceof SafeOperationError && error.outcome === "COMMITTED"))
          return new Map(steps.flatMap((step) => (intents.has(step.path) ? [[step, failed(step, error)]] : [])));
        if (error instanceof OpenForWritingError && repeats < REPEATS_MAX) {
          dropInUse(intents, error);
          dropEarlyLinks(intents, steps);
          continue;
        }
        if (isBulk) break;
        const path = error instanceof SafeOperationError && mayPassAfterMs(error) === undefined && error.metadata.path;
        if (repeats < REPEATS_MAX && intents.delete(path as FilePath)) {
          // The entries of a new directory rely on its mode.
          for (const each of intents.keys()) if (isBelow(each, path as FilePath)) intents.delete(each);
          dropEarlyLinks(intents, steps);
          continue;
        }
        this.rests = { left: this.rests.next, next: Math.min(2 * this.rests.next, RESTS_MAX) };
        break;
      }
      this.rests = { left: 0, next: 1 };
      executor.arrivals.live.forget();
      // Read from the commit's result which paths were changed, rather than assume those in `intents`. The job's
      // previous replica may already have committed this request id with other steps, and the result is then that
      // earlier commit's (I5).
      const resultOf = await resultsOf(dependencies, receipt.record as OperationRecord, receipt.named);
      const results = new Map<RestoreStep, RestoreStep>();
      for await (const step of inSlices(steps)) {
        const result = await resultOf(narrowed.get(step) ?? step);
        if (result) results.set(step, await withLosses(dependencies.volume, result, receipt));
      }
      return results;
    }
    return new Map();
  }

  private async intentsOf(steps: readonly RestoreStep[]): Promise<Map<FilePath, TreeIntent>> {
    const { dependencies, executor } = this;
    // On a network volume, a step that creates a file only if none exists must run individually. A transaction would
    // create it by link(2) from a temporary name. Other replicas stop a stalled transaction by removing that name, but
    // a file server may still carry out a delayed link afterwards (I3).
    const isSingle = ({ seen, type }: RestoreStep) =>
      executor.isGuarded && dependencies.volume.kind === "network" && type !== "directory" && !isFileState(seen);
    return await executor.readyIntents(steps.filter((step) => !isSingle(step)));
  }

  private async submit(
    transaction: number,
    intents: TreeIntent[],
    signal: AbortSignal,
    onStaged: (share: number) => void,
    isTight: boolean,
  ): Promise<Receipt> {
    const { dependencies, job, executor } = this;
    const { archives } = dependencies;
    const waitMs = WAIT_SHARE * dependencies.limits.lockWaitMs;
    const late = new AbortController();
    // CANCELLED, so that monitoring does not count a failure: the job goes on with individual steps.
    const giveUp = () =>
      late.abort(new SafeOperationError("RECOVERY_RESTORE", "CANCELLED", "A transaction took too long."));
    const timer = setTimeout(giveUp, waitMs);
    const onProgress = ({ stage, doneCount, pathCount }: LargeProgress): void => {
      if (stage !== "execute") return;
      // The transaction has begun to write files, so it no longer waits for other replicas or for compaction. Cancel
      // the time limit in two cases where giving up would not help. Either the job holds a lease on the whole tree
      // (`standing`), which blocks other writers anyway, or space is too low to run the steps individually.
      if (executor.standing || isTight) clearTimeout(timer);
      if (doneCount > 0) onStaged(doneCount / pathCount);
    };
    const requestId = transactionIdOf(job, transaction);
    try {
      const { receipt } = await dependencies.submit({
        ...executor.submission(requestId, executor.standing, AbortSignal.any([signal, late.signal])),
        intents: [],
        large: {
          intents,
          sparesNew: executor.isGuarded,
          yields: !executor.standing,
          onProgress,
          ...(archives && { read: (range) => archives.read(job.request, range) }),
        },
        // A retry with the same request id must have the same `asked`. Leave the steps out of it, so that a retry with
        // different steps gets the result of the first commit instead of an error.
        asked: [requestId],
        lockWaitMs: waitMs / 5,
      });
      return receipt;
    } finally {
      clearTimeout(timer);
    }
  }
}
