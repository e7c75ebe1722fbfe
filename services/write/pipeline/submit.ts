import { randomUUID } from "node:crypto";
import { ChangedMeanwhileError, IndexUnavailableError } from "../../errors/index.js";
import type { LargeChange } from "../../model/large-change.js";
import type { OperationId } from "../../model/operation.js";
import { type Check, DISTURBANCES_MAX, type Intent, type Operation } from "../../model/operation-request.js";
import { isRefusedByMove } from "../../redis/moves.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";
import type { Resolver } from "../../storage/protocol/resolver.js";
import { beginsAgain, disturbancesOf, isUpload, RestlessError } from "./disturbances.js";
import { OtherWayError } from "./in-place/other-way.js";
import type { Finished, Pipeline } from "./pipeline.js";
import { notPublished } from "./published.js";
import { requestSha256 } from "./request-digest.js";

/** A change as a handler or a restore requests it. */
export interface Submission
  extends Omit<Operation, "id" | "isRepeatable" | "requestSha256" | "checks" | "under" | "isAlone"> {
  /** The change of each path, in any order. `checks`, the preconditions on unchanged paths, may be unsorted, too. */
  readonly intents: readonly Intent[];
  readonly checks?: readonly Check[];
  /**
   * A large transaction, which replaces `intents` and `checks` and bypasses the pipeline. `asked` must be set with it.
   */
  readonly large?: LargeChange | undefined;
  /**
   * A JSON value by which a retry is recognized as the same request. By default the intents are compared. Set this if a
   * retry may produce different intents, for example because they come from a directory listing.
   */
  readonly asked?: unknown;
  /** The idempotency key. If it is empty, a random id is generated, so a repeated call runs as a new operation. */
  readonly requestId: string;
}

/** Runs a change through the pipeline. `onBegin` receives the operation, with its ids, before anything is changed. */
export type Submit = (wanted: Submission, onBegin?: (operation: Operation) => void) => Promise<Finished>;

/** The maximum attempts of a change that fails because the index is moving to another Redis server. */
const ATTEMPTS_MAX = 3;

/**
 * The entry point for handlers and restores: assigns ids, runs the pipeline, and retries where that is safe. Captures,
 * which back up existing files, bypass this function and call the stages directly.
 */
export const submitTo =
  (pipeline: Pipeline, incarnation: Incarnation, resolver: Resolver): Submit =>
  async (first, onBegin) => {
    for (let wanted = first, attempt = 1, isAlone = false; ; ) {
      const operation = toOperation(wanted, incarnation.nextOperation(), isAlone);
      onBegin?.(operation);
      try {
        const finished = await pipeline.run(operation);
        const { record, replayed, unpublished } = finished.receipt;
        if (replayed) return await withPublication(finished, resolver);
        if (unpublished || !record?.changes.some(({ movedTo }) => movedTo)) return finished;
        return { ...finished, receipt: { ...finished.receipt, warnings: await resolver.warningsOf(record) } };
      } catch (error) {
        if (error instanceof OtherWayError) throw error;
        if (error instanceof NotGroupedError) {
          isAlone = true;
          continue;
        }
        if (error instanceof ChangedMeanwhileError && beginsAgain(wanted.intents)) {
          const disturbances = error instanceof RestlessError ? DISTURBANCES_MAX : disturbancesOf(wanted.intents) + 1;
          wanted = { ...wanted, intents: wanted.intents.map((intent) => ({ ...intent, disturbances })) };
          continue;
        }
        // The failed operation has consumed the file of its upload.
        if (attempt++ === ATTEMPTS_MAX || wanted.intents.some(isUpload) || !hasMetMove(error)) throw error;
      }
    }
  };

/**
 * Whether a stage after `lock` failed because the index is being migrated to another Redis server. The stage `lock`
 * normally notices a migration and waits for it. It misses one if it reuses a lease, because it then does not await its
 * index lookup. A retry helps, because after a failed lookup `lock` does await the next one.
 */
const hasMetMove = (error: unknown): boolean =>
  error instanceof IndexUnavailableError && error.stage !== "lock" && isRefusedByMove(error);

/** For a retried request: tries to finish publishing the original operation, and notes in the receipt if that fails. */
async function withPublication({ receipt, timings }: Finished, resolver: Resolver): Promise<Finished> {
  // Ignore errors of the volume. The original operation has committed, and its retry must report that (I5).
  const left = await resolver.publishAll(receipt.record?.leader ?? receipt.operation).catch(() => undefined);
  return { receipt: left ? { ...receipt, unpublished: notPublished(left) } : receipt, timings };
}

/** Adds ids, sorts the paths, and computes the digest that tells a retried request from a reused request id (I5). */
export function toOperation({ asked, ...wanted }: Submission, id: OperationId, isAlone = false): Operation {
  const intents = wanted.intents.toSorted(byPath);
  const checks = (wanted.checks ?? []).toSorted(byPath);
  return {
    ...wanted,
    id,
    isAlone,
    requestId: wanted.requestId || randomUUID(),
    isRepeatable: wanted.requestId !== "",
    requestSha256: requestSha256(intents, checks, asked),
    intents,
    checks,
  };
}

const byPath = (left: { path: string }, right: { path: string }): number => (left.path < right.path ? -1 : 1);
