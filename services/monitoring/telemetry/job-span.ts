import { hash } from "node:crypto";
import { context, ROOT_CONTEXT, TraceFlags, trace } from "@opentelemetry/api";
import { spanTime } from "./clock.js";
import { spanIds } from "./span-ids.js";
import { markFailed } from "./stage-span.js";
import { Timeline } from "./timeline.js";

interface TracedJob {
  readonly id: string;
  readonly createTimeMs: number;
  readonly requestId: string;
  readonly traceId: string;
  readonly spanId?: string;
  readonly request: { readonly lockId?: string | undefined };
}

export interface JobOutcome {
  readonly state: string;
  readonly takeovers: number;
  /** Why the job has ended without doing all its work. Undefined if the job is complete. */
  readonly cause: string | undefined;
  /** The reason code of the error that stopped the job, if any. */
  readonly reason: string | undefined;
}

const tracer = trace.getTracer("safefile");

/** The span id of the running call; empty when the call is not traced. */
export const activeSpanId = (): string => trace.getActiveSpan()?.spanContext().spanId ?? "";

/**
 * Runs a job in its span. `run` resolves when the job has ended, and rejects if another replica has to take it over.
 *
 * A killed replica never exports its open spans. If each replica opened its own span for the job, the child spans of a
 * killed replica would have no parent. So every replica uses the same span id, derived from the job id, and only the
 * replica that finishes the job exports that span.
 */
export async function tracedJob(
  name: string,
  job: TracedJob,
  isNew: boolean,
  run: () => Promise<JobOutcome>,
): Promise<void> {
  const span = job.spanId === "" ? undefined : startSpan(name, job);
  const within = span?.isRecording() ? trace.setSpan(ROOT_CONTEXT, span) : ROOT_CONTEXT;
  const runTime = spanTime();
  const timeline = span?.isRecording() ? new Timeline(within, runTime) : undefined;
  // The span of a job begins before the job is stored.
  if (isNew && timeline) tracer.startSpan("job.store", { startTime: job.createTimeMs }, within).end(runTime);
  const { state, takeovers, cause, reason = "JOB_INCOMPLETE" } = await context.with(within, run);
  if (!span) return;
  span.setAttributes({
    "safefile.job.state": state,
    "safefile.job.complete": cause === undefined,
    "safefile.job.cause": cause,
    "safefile.job.takeovers": takeovers,
  });
  if (cause !== undefined && state !== "CANCELLED") markFailed(span, reason);
  span.end(timeline?.catchUp());
}

function startSpan(name: string, { id, createTimeMs, requestId, traceId, spanId, request }: TracedJob) {
  const parent = spanId
    ? trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: TraceFlags.SAMPLED, isRemote: true })
    : ROOT_CONTEXT;
  const attributes = {
    "safefile.job.id": id,
    "safefile.request.id": requestId || id,
    "safefile.lock.id": request.lockId,
  };
  const ids = { traceId, spanId: hash("sha256", id).slice(0, 16) };
  return spanIds.with(ids, () => tracer.startSpan(name, { startTime: createTimeMs, attributes }, parent));
}
