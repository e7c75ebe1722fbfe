import { type Attributes, metrics, type Span } from "@opentelemetry/api";
import { SafeOperationError } from "../../errors/index.js";
import type { Operation } from "../../model/operation-request.js";
import { pathHash } from "../../model/paths/path.js";
import type { StageName } from "../../model/receipt.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { Observer } from "../../write/pipeline/pipeline.js";
import { BOUNDARIES_SECONDS } from "./boundaries.js";
import { granted, grantedIn, refused } from "./locks.js";
import { recovered } from "./operations.js";
import { NOT_GROUPED, reasonOf } from "./reason.js";
import { markStage, withStageSpan } from "./stage-span.js";

const durations = metrics.getMeter("safefile").createHistogram("safefile.stage.duration", {
  unit: "s",
  description: "How long a stage of the pipeline took, by stage and by the reason it failed with, or OK.",
  advice: { explicitBucketBoundaries: [...BOUNDARIES_SECONDS] },
});

/**
 * The observer of the write pipeline's stages when telemetry is off. It measures only `lock` and `recover`, which the
 * built-in report (GetReport) needs.
 */
export const unobserved: Observer = {
  stage: (stage, operation, call) =>
    stage === "lock" || stage === "recover" ? measured(stage, operation, call, undefined) : call(),
};

/**
 * The observer when telemetry is on. It measures each stage, and gives the stage a span if the call is traced. The
 * spans of the stage's Redis commands become children of that span. Each stage but the first follows another.
 */
export const observer: Observer = {
  stage: (stage, operation, call) =>
    withStageSpan(stage, stage !== "validate", (span) =>
      measured(stage, operation, call, span?.setAttributes(attributesOf(operation))),
    ),
};

async function measured<T>(
  stage: StageName,
  operation: Operation,
  call: () => Promise<T>,
  span: Span | undefined,
): Promise<T> {
  const startMs = performance.now();
  let reason = "OK";
  try {
    const result = await call();
    const lease = stage === "lock" ? grantedIn(result) : undefined;
    if (lease) granted(span, lease);
    if (stage === "recover") recovered();
    if (stage === "commit" || stage === "recover") span?.setAttributes(outcomeOf(recordIn(result), operation));
    return result;
  } catch (error) {
    reason = reasonOf(error);
    if (stage === "lock") refused(performance.now() - startMs, reason);
    if (stage === "recover") recovered(error);
    if (span) describe(span, error, stage, operation);
    throw error;
  } finally {
    durations.record((performance.now() - startMs) / 1000, { stage, reason });
  }
}

/**
 * The span attributes of an operation: only ids, hashes and sizes. A path may be as sensitive as file content (I15).
 */
function attributesOf({ id, requestId, underLock, fencingLocks, intents }: Operation): Attributes {
  const sizes = intents.flatMap(({ source }) => {
    if (source === undefined) return [];
    if (source.from === "bytes" || source.from === "append") return [source.bytes.length];
    if (source.from === "upload") return [source.sizeBytes];
    return source.from === "revision" ? [source.sizeBytes] : [];
  });
  const [first] = intents;
  return {
    "safefile.operation.id": id,
    "safefile.request.id": requestId,
    "safefile.lock.id": underLock,
    "safefile.lock.fencing_ids": fencingLocks?.length ? [...fencingLocks] : undefined,
    "safefile.paths": intents.length,
    ...(first && { "safefile.path.hash": pathHash(first.path) }),
    ...(sizes.length > 0 && { "safefile.bytes": sizes.reduce((sum, size) => sum + size, 0) }),
  };
}

function outcomeOf(record: OperationRecord | undefined, { intents }: Operation): Attributes {
  if (record === undefined) return {};
  const [first] = intents;
  const revision = first && changeOf(record, first.path)?.revision;
  return {
    "safefile.outcome": "COMMITTED",
    ...(revision !== undefined && { "safefile.revision": revision }),
    ...(record.large && { "safefile.paths": record.large.changeCount, "safefile.bytes": record.large.sizeBytes }),
    ...(record.leader && { "safefile.group.carrier": record.leader }),
  };
}

function describe(span: Span, error: unknown, stage: StageName, operation: Operation): void {
  const reason = reasonOf(error);
  if (reason === "OK") {
    // Not a failure: an earlier call with the same request_id made the change, and the stage has found its record.
    span.setAttributes({ "safefile.replayed": true, ...outcomeOf(recordIn(error), operation) });
    return;
  }
  if (reason === NOT_GROUPED) return void span.setAttribute("safefile.group.left", true);
  markStage(span, reason);
  if (error instanceof SafeOperationError && (stage === "commit" || stage === "recover"))
    span.setAttribute("safefile.outcome", error.outcome);
}

/**
 * Extracts the operation record from a stage's result, or from the `EarlierOutcome` that a stage throws for a repeated
 * request. Returns undefined for any other value.
 */
function recordIn(value: unknown): OperationRecord | undefined {
  if (typeof value !== "object" || value === null || !("record" in value)) return undefined;
  return value.record as OperationRecord | undefined;
}
