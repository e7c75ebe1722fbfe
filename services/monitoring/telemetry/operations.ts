import { metrics } from "@opentelemetry/api";
import { SafeOperationError } from "../../errors/index.js";
import type { Submission } from "../../write/pipeline/submission.js";
import type { Submit } from "../../write/pipeline/submit.js";
import { BOUNDARIES_SECONDS } from "./boundaries.js";
import { figures } from "./figures.js";
import { reasonOf, resultOf } from "./reason.js";

const meter = metrics.getMeter("safefile");
const durations = meter.createHistogram("safefile.operation.duration", {
  unit: "s",
  description: "How long operations took, by kind, result, and the reason that they failed with, or OK.",
  advice: { explicitBucketBoundaries: [...BOUNDARIES_SECONDS] },
});
const written = meter.createCounter("safefile.operation.written", {
  unit: "By",
  description: "The size of the contents that operations committed.",
});
const carried = meter.createCounter("safefile.operation.carried", {
  unit: "{operation}",
  description: "Writes and appends that shared the flush and the publication of a later change of their file.",
});
const recoveries = meter.createCounter("safefile.recoveries", {
  unit: "{operation}",
  description: "Operations that met a fault after they had their lease, by what became of them.",
});
// Start each series at zero. If a series first appeared with the value 1, Prometheus would miss that first increase.
for (const outcome of ["COMMITTED", "NOT_COMMITTED", "UNKNOWN"]) recoveries.add(0, { outcome });
carried.add(0);

/** Counts and times every operation that passes `submit`. */
export const measuring =
  (submit: Submit): Submit =>
  async (wanted, onBegin) => {
    if (wanted.validateOnly) return submit(wanted, onBegin);
    const startMs = performance.now();
    const kind = kindOf(wanted);
    const attributes = { kind, reason: "OK", result: "succeeded" };
    try {
      const finished = await submit(wanted, onBegin);
      const { record, replayed } = finished.receipt;
      if (record && !replayed) {
        const bytes =
          record.large?.sizeBytes ?? record.changes.reduce((sum, { content }) => sum + (content?.sizeBytes ?? 0), 0);
        figures.add("writtenBytes", bytes);
        written.add(bytes);
        if (record.leader && record.leader !== record.operation) carried.add(1);
      }
      return finished;
    } catch (error) {
      const result = resultOf(error);
      const reason = reasonOf(error);
      figures.add(`operation ${kind} ${result} ${reason}`);
      Object.assign(attributes, { reason, result });
      throw error;
    } finally {
      const ms = performance.now() - startMs;
      figures.durationsOf(`operation ${kind}`).record(ms);
      durations.record(ms / 1000, attributes);
    }
  };

/**
 * The `kind` label of an operation: the kind of its only change, MOVE for the two paths of a move, or else TRANSACTION.
 */
function kindOf({ intents }: Submission): string {
  if (intents.length === 1) return intents[0]!.kind;
  return intents.length === 2 && intents.some(({ kind }) => kind === "MOVE") ? "MOVE" : "TRANSACTION";
}

/**
 * Counts a run of the pipeline stage `recover`, which determines an operation's outcome after an error. The stage also
 * runs after a normal rejection, such as a failed precondition, and for the retry of a completed request. Those runs
 * are not counted, because the metric is about faults of the service.
 */
export function recovered(error?: unknown): void {
  if (error !== undefined && (reasonOf(error) === "OK" || resultOf(error) === "rejected")) return;
  const outcome = error === undefined ? "COMMITTED" : error instanceof SafeOperationError ? error.outcome : "UNKNOWN";
  figures.add("recoveries");
  if (outcome === "UNKNOWN") figures.add("recoveriesInDoubt");
  recoveries.add(1, { outcome });
}
