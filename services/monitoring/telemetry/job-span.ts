import { hash } from "node:crypto";
import { context, ROOT_CONTEXT, TraceFlags, trace } from "@opentelemetry/api";
import { nowMs } from "./clock.js";
import { spanIds } from "./span-ids.js";
import { markFailed } from "./stage-span.js";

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
  /** Why the job is not complete; undefined if it is. */
  readonly cause: string | undefined;
  /** The reason of the error that stopped it. */
  readonly reason: string | undefined;
}

const tracer = trace.getTracer("safefile");

/** The span of the running call; empty when the call is not traced. */
export const activeSpanId = (): string => trace.getActiveSpan()?.spanContext().spanId ?? "";

/**
 * Runs a job in its span. `run` resolves when the job has ended, and rejects when it is left to another runner.
 *
 * A killed replica exports no open span, so a span for each runner would leave stages without a parent. Instead each
 * runner opens the same span, whose id follows from the job's, and only the runner that ends the job exports it.
 */
export async function tracedJob(name: string, job: TracedJob, run: () => Promise<JobOutcome>): Promise<void> {
  const span = job.spanId === "" ? undefined : startSpan(name, job);
  const within = span?.isRecording() ? trace.setSpan(ROOT_CONTEXT, span) : ROOT_CONTEXT;
  const { state, takeovers, cause, reason = "JOB_INCOMPLETE" } = await context.with(within, run);
  if (!span) return;
  span.setAttributes({
    "safefile.job.state": state,
    "safefile.job.complete": cause === undefined,
    "safefile.job.cause": cause,
    "safefile.job.takeovers": takeovers,
  });
  if (cause !== undefined && state !== "CANCELLED") markFailed(span, reason);
  span.end(nowMs());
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
