/**
 * The sustained rate and the burst size for trace spans. They allow tracing about 3 writes per second, and a burst of
 * about 80 writes.
 */
const SPANS_PER_SECOND = 35;
const BURST_SPANS = 1_050;

/** The attribute that marks the trace of background work. Such traces are rare, so all of them are sampled. */
export const BACKGROUND = "safefile.background";

/**
 * The default sampler, a token bucket: an idle replica traces every call, and a busy one a bounded number per second.
 */
export class SpanBudget {
  /** Whether this budget is the active sampler. False if another sampler is configured. */
  isInUse = false;
  private left = BURST_SPANS;
  private filledMs = performance.now();
  private readonly stagesOf = new WeakMap<object, number>();

  /** Whether a new trace may begin. */
  admitsCall(): boolean {
    const nowMs = performance.now();
    this.left = Math.min(BURST_SPANS, this.left + ((nowMs - this.filledMs) * SPANS_PER_SECOND) / 1000);
    this.filledMs = nowMs;
    if (this.left < 1) return false;
    this.left -= 1;
    return true;
  }

  /**
   * Whether one step (stage) of a traced call gets a child span. The span is granted even if the bucket is empty, so
   * that a trace has no holes. The balance then goes negative, which delays the next trace.
   */
  admitsStage(call: object): boolean {
    if (!this.isInUse) return true;
    const stages = this.stagesOf.get(call) ?? 0;
    // Cap the spans of one call, because a single WriteFiles call or restore may run millions of operations.
    if (stages >= BURST_SPANS) return false;
    this.stagesOf.set(call, stages + 1);
    this.charge();
    return true;
  }

  /** Counts a span of a trace that has begun. */
  charge(): void {
    this.left = Math.max(-BURST_SPANS, this.left - 1);
  }
}

export const spanBudget = new SpanBudget();
