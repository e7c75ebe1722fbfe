import { type ClientLocks, namesLocks } from "../../locks/client-locks/client-locks.js";
import { inQueue } from "../../model/async/queue-waits.js";
import type { LargeChange } from "../../model/large-change.js";
import type { Operation } from "../../model/operation-request.js";
import type { Receipt } from "../../model/receipt.js";
import type { OperationRecord } from "../../model/record.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import type { Resolver } from "../../storage/protocol/resolver.js";
import type { Reclaimer } from "../../volume/reserve/reclaimer.js";
import type { Reserve } from "../../volume/reserve/reserve.js";
import { fromReserve, isFull } from "../../volume/reserve/reserve-use.js";
import { explained } from "./in-place/append-way.js";
import { runMarked } from "./named-locks.js";
import type { Finished, Pipeline } from "./pipeline.js";
import { notPublished } from "./published.js";
import { type Attempt, firstAttempt, nextAttempt, type RestartParts, withoutReleased } from "./restarts.js";
import { isFreeing, type Submission, toOperation } from "./submission.js";

/** Carries out a change. `onBegin` receives each of its operations, with the ids, before that changes anything. */
export type Submit = (wanted: Submission, onBegin?: (operation: Operation) => void) => Promise<Finished>;

export interface SubmitParts extends RestartParts {
  readonly pipeline: Pick<Pipeline, "run">;
  readonly large: {
    run(operation: Operation, change: LargeChange, isForced: boolean): Promise<Finished>;
    /** Completes the publication of a committed transaction. */
    published(receipt: Receipt, record: OperationRecord): Promise<Receipt>;
  };
  readonly incarnation: Pick<Incarnation, "nextOperation">;
  readonly resolver: Pick<Resolver, "publishAll" | "warningsOf">;
  readonly clientLocks: Pick<ClientLocks, "dependents" | "assertLasts" | "unreleased">;
  readonly reserve: Pick<Reserve, "isShort" | "admission" | "doubt">;
  readonly reclaimer: Pick<Reclaimer, "removals" | "reclaim" | "expect">;
}

/**
 * The entry point for handlers and jobs: runs a change, and begins it again as `RESTARTS` says. Captures, which back up
 * existing files, bypass this function and call the stages directly.
 */
export const submitTo =
  (parts: SubmitParts): Submit =>
  async (wanted, onBegin) => {
    // A failed operation has consumed its uploads, so it needs their room before it begins.
    const uploads = wanted.intents.flatMap(({ source }) => (source?.from === "upload" ? source.sizeBytes : []));
    if (uploads.length > 0 && !wanted.validateOnly)
      await parts.reclaimer.expect(
        uploads.reduce((sum, each) => sum + each),
        wanted.signal,
      );
    const fenced = wanted.outlastsRelease && namesLocks(wanted) ? await withoutReleased(wanted, parts) : wanted;
    for (let attempt = firstAttempt(fenced, parts); ; )
      try {
        const run = () => runAttempt(parts, attempt, onBegin);
        return await (attempt.usesReserve ? fromReserve(run) : run());
      } catch (error) {
        attempt = await nextAttempt(attempt, error, parts);
      }
  };

/** Admits one attempt, gives it its ids, and runs it. */
async function runAttempt(parts: SubmitParts, attempt: Attempt, onBegin: Parameters<Submit>[1]): Promise<Finished> {
  const { wanted, isAlone, isForced = false } = attempt;
  const { large, validateOnly } = wanted;
  const needsSpace = !isFreeing(wanted);
  const admission = needsSpace && !validateOnly && parts.reserve.admission();
  if (admission) await inQueue("the refill of the reserve", admission);
  const operation = toOperation(wanted, parts.incarnation.nextOperation(), isAlone);
  onBegin?.(operation);
  const run = () => (large ? parts.large.run(operation, large, isForced) : runInPipeline(parts, operation, attempt));
  try {
    return await (namesLocks(wanted) && !validateOnly ? runMarked(parts.clientLocks, operation, large, run) : run());
  } catch (error) {
    if (needsSpace && isFull(error)) parts.reserve.doubt();
    throw error;
  }
}

async function runInPipeline(parts: SubmitParts, operation: Operation, { append }: Attempt): Promise<Finished> {
  let { receipt, timings } = await parts.pipeline.run(operation);
  const { record, replayed, unpublished } = receipt;
  if (replayed) receipt = await republished(parts, receipt);
  else if (!unpublished && record?.changes.some(({ movedTo }) => movedTo))
    receipt = { ...receipt, warnings: await parts.resolver.warningsOf(record, receipt.warnings) };
  // The first call of a repeated plain append may have gone in place, too.
  return append || record?.changes[0]?.inPlace
    ? explained({ receipt, timings }, append?.obstacle)
    : { receipt, timings };
}

/** For a retried request: tries to finish publishing the original operation, and notes in the receipt if that fails. */
async function republished({ resolver, large }: SubmitParts, first: Receipt): Promise<Receipt> {
  const { record } = first;
  // Ignore errors of the volume. The original operation has committed, and its retry must report that (I5).
  const left = await resolver.publishAll(record?.leader ?? first.operation).catch(() => undefined);
  const receipt = left ? { ...first, unpublished: notPublished(left) } : first;
  // The retry of a large move or delete comes this way, because the directory is gone and no longer looks large.
  return record?.large ? { ...(await large.published(receipt, record)), replayed: true } : receipt;
}
