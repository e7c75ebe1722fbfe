import { context, ROOT_CONTEXT, type Span, SpanStatusCode, trace } from "@opentelemetry/api";
import { nowMs } from "./clock.js";
import { reasonOf } from "./reason.js";
import { spanBudget } from "./span-budget.js";

/** Span attributes. They must not hold paths, labels or content (I15). */
export type OwnAttributes = Readonly<Record<`safefile.${string}`, string | number | boolean | undefined>>;

/** Expected rejections, which do not mark the stage's span as failed. */
const REFUSALS = new Set(["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND"]);

const tracer = trace.getTracer("safefile");

/** Runs `call` in a new span, which it must end. It gets none outside an open, sampled span, or beyond the budget. */
export function withStageSpan<T>(name: string, call: (span: Span | undefined) => T): T {
  const parent = trace.getActiveSpan();
  if (!parent?.isRecording()) return call(undefined);
  if (!spanBudget.admitsStage(parent)) return context.with(ROOT_CONTEXT, () => call(undefined));
  return tracer.startActiveSpan(name, { startTime: nowMs() }, call);
}

/** Runs a stage of a job, a capture or a snapshot. `observer.ts` wraps the stages of a change. */
export function tracedStage<T>(name: `${string}.${string}`, call: () => Promise<T>): Promise<T> {
  return withStageSpan(name, async (span) => {
    try {
      return await call();
    } catch (error) {
      if (span) markStage(span, reasonOf(error));
      throw error;
    } finally {
      span?.end(nowMs());
    }
  });
}

/** Adds attributes to the span of the stage that calls it. */
export function annotateStage(attributes: OwnAttributes): void {
  trace.getActiveSpan()?.setAttributes(attributes);
}

/** Records why a stage has thrown. */
export function markStage(span: Span, reason: string): void {
  if (REFUSALS.has(reason)) span.setAttribute("safefile.refusal", reason);
  else markFailed(span, reason);
}

/** The message of an error names the path, so only the reason leaves the process (I15). */
export function markFailed(span: Span, reason: string): void {
  span.setStatus({ code: SpanStatusCode.ERROR, message: reason }).setAttribute("error.type", reason);
}
