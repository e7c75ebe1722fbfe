import { OutcomeUnknownError, SafeOperationError } from "../../errors/index.js";
import { asHint } from "../../model/async/hint.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Receipt } from "../../model/receipt.js";
import type { Store } from "../../storage/objects/store.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { stagingOf } from "../../storage/protocol/names.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { WaitingOperations } from "../../storage/protocol/waiting.js";
import { isStale } from "../../volume/network/stale-names.js";
import { DurabilityError, type Volume } from "../../volume/volume.js";
import type { LockedOperation } from "./locked-operation.js";
import type { Plan } from "./plan.js";
import { notPublished } from "./published.js";

const RESOLVE_RETRY_MS = 1_000;
const FINISH_RETRY_MS = 100;
const FINISH_RETRY_MS_MAX = 5_000;

/**
 * The pipeline stage that runs after another stage has failed. It finds out from the volume whether the operation has
 * committed. If not, it aborts the operation. If so, it publishes the operation, which applies it to the user-visible
 * files. A committed change is never undone.
 */
export class Recover {
  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly waiting: WaitingOperations,
    private readonly onError: (error: unknown) => void,
    /** Called when this class has published an operation, possibly long after the client was told of the delay. */
    private readonly onPublished: (operation: OperationId) => void,
  ) {}

  /** Returns a receipt if the operation committed after all. Otherwise throws the error for the client. */
  async run(plan: Plan, locked: LockedOperation, failure: unknown): Promise<Receipt> {
    const { operation } = plan;
    const { attempt } = locked;
    const path = operation.intents[0]?.path as FilePath;
    const names = { path, operationId: operation.id, requestId: operation.requestId };
    let outcome: "NOT_COMMITTED" | "FENCED" | "COMMITTED" | "UNKNOWN";
    const reason = failure instanceof SafeOperationError ? failure.reason : "INTERNAL";
    try {
      outcome = attempt.hasCommitted ? "COMMITTED" : await attempt.stop(reason);
    } catch (error) {
      // The abort has failed, on the volume or in the journal. If a record may exist, the outcome is unknown for now.
      if (attempt.record) {
        this.resolveLater(locked, reason, error);
        throw new OutcomeUnknownError(names, new AggregateError([failure, error]));
      }
      // The operation has no journal record, so it cannot have committed, although the abort has failed. If it still
      // owns a path, the next writer of that path completes the abort.
      this.onError(error);
      outcome = "NOT_COMMITTED";
    }
    if (outcome === "COMMITTED" && attempt.record) {
      const left = await this.finish(locked);
      const receipt = {
        operation: operation.id,
        requestId: operation.requestId,
        record: attempt.record,
        replayed: false,
      };
      return left instanceof UnpublishedError ? { ...receipt, unpublished: notPublished(left) } : receipt;
    }
    if (outcome === "UNKNOWN") throw new OutcomeUnknownError(names, failure);
    locked.announcement?.stopped();
    await this.cleanUp(locked).catch(this.onError);
    if (failure instanceof EarlierOutcome) throw failure;
    // "FENCED" means that a competing writer had already aborted this operation. Report that, because it says more than
    // the original failure, which is often just an expired lease.
    const isFenced = outcome === "FENCED" || (isStale(failure) && (await this.isDeclaredDead(operation.id)));
    throw isFenced ? attempt.fencedError() : toClientError(failure);
  }

  /** Whether another host has removed this replica's staged files. A file server then fails the open ones with ESTALE. */
  private async isDeclaredDead(operation: OperationId): Promise<boolean> {
    const staging = this.volume.control(stagingOf(partsOf(operation).incarnation));
    return (await asHint(this.volume.isThere(staging))) === false;
  }

  /**
   * Retries the abort in the background until the outcome is known. Until then the journal's checkpoint cannot pass the
   * operation's record, so compaction cannot free the journal. There is no retry after a failed fsync, because the
   * process then exits.
   */
  private resolveLater(locked: LockedOperation, reason: string, cause: unknown, waitMs = RESOLVE_RETRY_MS): void {
    if (cause instanceof DurabilityError) return;
    const resolve = async (): Promise<void> => {
      const outcome = await locked.attempt.stop(reason);
      if (outcome === "COMMITTED") await this.finish(locked);
      else if (outcome !== "UNKNOWN") locked.announcement?.stopped();
    };
    const again = (error: unknown) =>
      this.resolveLater(locked, reason, error, Math.min(2 * waitMs, FINISH_RETRY_MS_MAX));
    setTimeout(() => resolve().catch(again), waitMs).unref();
  }

  /**
   * Publishes a committed operation, and returns the error of the first attempt, if any. Further attempts run in the
   * background. The next writer of one of its paths may also complete the publication.
   */
  private async finish(locked: LockedOperation, waitMs = FINISH_RETRY_MS): Promise<unknown> {
    try {
      await locked.attempt.finish();
      locked.announcement?.finished();
      this.onPublished(locked.attempt.operation);
      return undefined;
    } catch (error) {
      if (error instanceof UnpublishedError && (await this.waiting.begin(error).then(() => true, this.onError))) {
        // `waiting.begin` has recorded on the volume which paths still have to be published, so any replica can do that
        // later. Report the operation as finished, so that it no longer holds back the journal's checkpoint.
        locked.announcement?.finished();
        this.publishLater(locked.attempt.operation);
        return error;
      }
      this.onError(error);
      const again = () => this.finish(locked, Math.min(2 * waitMs, FINISH_RETRY_MS_MAX));
      setTimeout(() => again().catch(this.onError), waitMs).unref();
      return error;
    }
  }

  /**
   * Retries the publication for a few seconds, since most failures are transient. After that, the periodic work of
   * every replica takes over.
   */
  private publishLater(operation: OperationId, waitMs = FINISH_RETRY_MS): void {
    const retry = async (): Promise<void> => {
      if (!(await this.waiting.retry(operation).catch(Boolean))) this.onPublished(operation);
      else if (waitMs < FINISH_RETRY_MS_MAX) this.publishLater(operation, 2 * waitMs);
    };
    setTimeout(() => retry().catch(this.onError), waitMs).unref();
  }

  private async cleanUp({ attempt }: LockedOperation): Promise<void> {
    await this.volume.removeEmpty(attempt.madeDirectories);
    for (const object of attempt.objects) await this.store.remove(object);
  }
}
