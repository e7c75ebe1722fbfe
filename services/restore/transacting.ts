import { SafeOperationError } from "../errors/index.js";
import { mayPassAfterMs } from "../jobs/obstacles.js";
import { inSlices } from "../model/event-loop.js";
import type { LargeProgress, TreeIntent } from "../model/large-change.js";
import type { FilePath } from "../model/path.js";
import type { Receipt } from "../model/receipt.js";
import type { OperationRecord } from "../model/record.js";
import { withLosses } from "./attribute-losses.js";
import type { RestoreDependencies } from "./dependencies.js";
import { type RestoreJob, transactionIdOf } from "./job.js";
import { isInDoubt, type Restoring } from "./restoring.js";
import { failed, isFileState, type Step } from "./step.js";

/** How often a transaction begins again without the path for which it was refused. */
const REPEATS_MAX = 2;
/** After a transaction that has failed, so many go step by step. The number doubles with each failure in a row, up to this. */
const RESTS_MAX = 16;
/** A transaction may hold up others for this part of `lockWaitMs`, and wait for its lease a fifth of that. */
const WAIT_SHARE = 1 / 4;

/** So many bytes count as a step towards `restoreGroupMin`. A few large files fill a transaction. */
const STEP_BYTES = 64 * 1024;

/** The revision of each path that an operation has changed. */
export async function revisionsBy(
  { journals }: Pick<RestoreDependencies, "journals">,
  record: OperationRecord,
  named = record.changes,
): Promise<Map<FilePath, number>> {
  const isWhole = named.length >= (record.large?.changeCount ?? 0);
  const revisions = new Map<FilePath, number>();
  for await (const { changes } of isWhole ? [{ changes: named }] : journals.packed.partsOf(record.operation))
    for (const { path, revision } of changes) revisions.set(path, revision);
  return revisions;
}

/**
 * Carries out the steps of one run by large transactions. That is only faster: whatever keeps a step out of its
 * transaction, the step then runs by itself and meets its own result.
 */
export class Transacting {
  private rests = { left: 0, next: 1 };

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly restoring: Restoring,
    private readonly onStaged: (files: number, bytes: number) => void,
  ) {}

  /**
   * Returns what became of the steps that the transaction has ended. Throws as `Restoring.carryOut` does. A bulk transaction
   * has one try, since its parts follow.
   */
  async carryOut(
    transaction: number,
    steps: readonly Step[],
    signal: AbortSignal,
    isBulk = false,
  ): Promise<Map<Step, Step>> {
    const { dependencies, restoring } = this;
    // A step that runs by itself stores its file twice, for which a tight volume has no room.
    const isTight = steps[0]?.roomBytes !== undefined;
    const { restoreGroupMin } = dependencies.limits;
    const isLarge = steps.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) >= restoreGroupMin * STEP_BYTES;
    const stepsMin = isTight || isLarge ? 1 : restoreGroupMin;
    if (steps.length < stepsMin || (!isTight && (isBulk ? this.rests.left : this.rests.left--) > 0)) return new Map();
    const intents = await this.intentsOf(steps);
    const counted = steps.filter(({ path, serves }) => !serves && intents.has(path));
    const bytes = counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const onStaged = (share: number) => this.onStaged(Math.round(share * counted.length), Math.round(share * bytes));
    for (let repeats = 0; intents.size >= stepsMin; repeats++) {
      let receipt: Receipt;
      try {
        receipt = await restoring.withRetries(
          () => this.submit(transaction, [...intents.values()], signal, onStaged, isTight),
          signal,
          false,
        );
      } catch (error) {
        if (restoring.isEndedBy(error, signal)) throw error;
        if (isInDoubt(error) || (error instanceof SafeOperationError && error.outcome === "COMMITTED"))
          return new Map(steps.flatMap((step) => (intents.has(step.path) ? [[step, failed(step, error)]] : [])));
        if (isBulk) break;
        const path = error instanceof SafeOperationError && mayPassAfterMs(error) === undefined && error.metadata.path;
        if (repeats < REPEATS_MAX && intents.delete(path as FilePath)) continue;
        this.rests = { left: this.rests.next, next: Math.min(2 * this.rests.next, RESTS_MAX) };
        break;
      }
      this.rests = { left: 0, next: 1 };
      // From the receipt, since an earlier runner may have committed this transaction with other steps (I5).
      const revisions = await revisionsBy(dependencies, receipt.record as OperationRecord, receipt.named);
      const results = new Map<Step, Step>();
      for await (const step of inSlices(steps)) {
        const revision = revisions.get(step.path);
        if (revision) results.set(step, { ...(await withLosses(dependencies.volume, step, receipt)), revision });
      }
      return results;
    }
    return new Map();
  }

  private async intentsOf(steps: readonly Step[]): Promise<Map<FilePath, TreeIntent>> {
    const { dependencies, restoring } = this;
    // Publication spares a new file by link(2), which a file server may carry out for a name that is gone (I3).
    const isSingle = ({ seen, type }: Step) =>
      restoring.isGuarded && dependencies.volume.kind === "network" && type !== "directory" && !isFileState(seen);
    return await restoring.readyIntents(steps.filter((step) => !isSingle(step)));
  }

  private async submit(
    transaction: number,
    intents: TreeIntent[],
    signal: AbortSignal,
    onStaged: (share: number) => void,
    isTight: boolean,
  ): Promise<Receipt> {
    const { dependencies, job, restoring } = this;
    const waitMs = WAIT_SHARE * dependencies.limits.lockWaitMs;
    const late = new AbortController();
    // The job then takes the steps singly, so the report must not count the transaction as a failure.
    const giveUp = () =>
      late.abort(new SafeOperationError("RECOVERY_RESTORE", "CANCELLED", "A transaction took too long."));
    const timer = setTimeout(giveUp, waitMs);
    const onProgress = ({ stage, doneCount, pathCount }: LargeProgress): void => {
      if (stage !== "execute") return;
      // A job that holds its tree keeps nobody waiting for longer. It only must not wait for a barrier or a compaction.
      if (restoring.standing || isTight) clearTimeout(timer);
      if (doneCount > 0) onStaged(doneCount / pathCount);
    };
    const requestId = transactionIdOf(job, transaction);
    try {
      const { receipt } = await dependencies.submit({
        ...restoring.submission(requestId, restoring.standing, AbortSignal.any([signal, late.signal])),
        intents: [],
        large: { intents, sparesNew: restoring.isGuarded, yields: !restoring.standing, onProgress },
        // Whatever steps it has, one operation at most commits for a transaction.
        asked: [requestId],
        lockWaitMs: waitMs / 5,
      });
      return receipt;
    } finally {
      clearTimeout(timer);
    }
  }
}
