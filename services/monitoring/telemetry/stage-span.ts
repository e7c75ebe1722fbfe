import { context, ROOT_CONTEXT, type Span, SpanStatusCode, trace } from "@opentelemetry/api";
import { spanTime } from "./clock.js";
import { reasonOf } from "./reason.js";
import { spanBudget } from "./span-budget.js";
import { Timeline } from "./timeline.js";

/** Span attributes. They must not hold paths, labels or content (I15). */
export type OwnAttributes = Readonly<Record<`safefile.${string}`, string | number | boolean | undefined>>;

/** Expected rejections, which do not mark the stage's span as failed. */
const REFUSALS = new Set(["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND"]);

const tracer = trace.getTracer("safefile");

/**
 * Runs `call` in a new span. `call` gets undefined instead if there is no open, sampled parent span, or if the parent
 * has used up its limit of spans. A span that `follows` begins where the one before it has ended.
 */
export function withStageSpan<T>(
  name: string,
  follows: boolean,
  call: (span: Span | undefined) => Promise<T>,
): Promise<T> {
  const parent = trace.getActiveSpan();
  if (!parent?.isRecording()) return call(undefined);
  if (!spanBudget.admitsStage(parent)) return context.with(ROOT_CONTEXT, () => call(undefined));
  const timeline = Timeline.of(parent);
  if (timeline) timeline.hasStages = true;
  return tracer.startActiveSpan(name, { startTime: timeline?.begin(follows) ?? spanTime() }, (span) =>
    call(span).finally(() => span.end(timeline?.end() ?? spanTime())),
  );
}

/** Runs one stage of any work in a span. The stages of the write pipeline use `observer.ts` instead. */
export function tracedStage<T>(name: `${string}.${string}`, call: () => Promise<T>, follows = false): Promise<T> {
  return withStageSpan(name, follows, async (span) => {
    try {
      return await call();
    } catch (error) {
      if (span) markStage(span, reasonOf(error));
      throw error;
    }
  });
}

/** Like `tracedStage`, for a stage that directly follows another. Its span begins where that one's has ended. */
export const nextStage = <T>(name: `${string}.${string}`, call: () => Promise<T>): Promise<T> =>
  tracedStage(name, call, true);

/** Names the time that the running job spends outside its stages from now on. */
export function enterPhase(name: `${string}.${string}`): void {
  Timeline.of(trace.getActiveSpan())?.enter(name);
}

/** Adds attributes to the span of the currently running stage. */
export function annotateStage(attributes: OwnAttributes): void {
  trace.getActiveSpan()?.setAttributes(attributes);
}

/** Records why a stage has thrown. */
export function markStage(span: Span, reason: string): void {
  if (REFUSALS.has(reason)) span.setAttribute("safefile.refusal", reason);
  else markFailed(span, reason);
}

/** Marks a span as failed. It records only the reason code, because an error's message may name paths (I15). */
export function markFailed(span: Span, reason: string): void {
  span.setStatus({ code: SpanStatusCode.ERROR, message: reason }).setAttribute("error.type", reason);
}
