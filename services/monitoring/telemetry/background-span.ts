import { context, ROOT_CONTEXT, trace } from "@opentelemetry/api";
import { spanTime } from "./clock.js";
import { reasonOf } from "./reason.js";
import { BACKGROUND } from "./span-budget.js";
import { markFailed } from "./stage-span.js";

const tracer = trace.getTracer("safefile");

/** Runs background work in a trace of its own, also if a call has prompted it. */
export async function tracedBackground<T>(
  name: "compaction" | "mirror" | "mirror expiry" | "mirror scrub" | "verification",
  work: () => Promise<T>,
): Promise<T> {
  const span = tracer.startSpan(name, { startTime: spanTime(), attributes: { [BACKGROUND]: true } }, ROOT_CONTEXT);
  try {
    return await context.with(span.isRecording() ? trace.setSpan(ROOT_CONTEXT, span) : ROOT_CONTEXT, work);
  } catch (error) {
    if (reasonOf(error) !== "CANCELLED") markFailed(span, reasonOf(error));
    throw error;
  } finally {
    span.end(spanTime());
  }
}
