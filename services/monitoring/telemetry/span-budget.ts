/** Spans of calls and stages: enough for 4 changes a second, and for 130 after a quiet time. */
const SPANS_PER_SECOND = 35;
const BURST_SPANS = 1_050;

/**
 * The default sampler, a token bucket: an idle replica traces every call, and a busy one a bounded number per second.
 */
export class SpanBudget {
  /** False while another sampler decides. */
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

  /** Whether a stage of a traced call gets a span. It may overdraw the budget, so that the trace is complete. */
  admitsStage(call: object): boolean {
    if (!this.isInUse) return true;
    const stages = this.stagesOf.get(call) ?? 0;
    // One WriteFiles or one restore may run millions of operations.
    if (stages >= BURST_SPANS) return false;
    this.stagesOf.set(call, stages + 1);
    this.left = Math.max(-BURST_SPANS, this.left - 1);
    return true;
  }
}

export const spanBudget = new SpanBudget();
