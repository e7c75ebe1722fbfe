import { type Context, type HrTime, type Span, trace } from "@opentelemetry/api";
import { spanTime } from "./clock.js";
import { spanBudget } from "./span-budget.js";

const tracer = trace.getTracer("safefile");
const timelines = new WeakMap<Span, Timeline>();

/**
 * Divides the time of a traced call or job among the spans directly below it, without a gap.
 *
 * Invariant: spans cover the time up to `reached`, and beyond it while one is open. A span that begins while none is
 * open either follows, and so begins at `reached`, or the time since then becomes a span with the name of the phase.
 * Each boundary is one reading of the clock. With two, the work that the event loop does for other calls in between
 * would belong to no span, and under load that is a large part of a short call.
 */
export class Timeline {
  /** The name for the time outside other spans. Without one, as in most jobs, that time gets no span. */
  phase: string | undefined;
  /** Whether a stage has begun. */
  hasStages = false;
  private open = 0;

  constructor(
    private readonly parent: Context,
    private reached: HrTime,
  ) {
    timelines.set(trace.getSpan(parent)!, this);
  }

  static of(parent: Span | undefined): Timeline | undefined {
    return parent && timelines.get(parent);
  }

  /** Ends the present phase, and begins `phase`. The first phase follows the last span. */
  enter(phase: string): void {
    if (this.phase !== undefined) this.catchUp();
    this.phase = phase;
  }

  /** Returns the start time for a span, which `end` must end. It `follows` if no work lies before it. */
  begin(follows: boolean): HrTime {
    const startTime = follows && this.open === 0 ? this.reached : this.catchUp();
    this.open += 1;
    return startTime;
  }

  /** Returns the end time for a span. */
  end(atMs?: number): HrTime {
    this.open -= 1;
    this.reached = spanTime(atMs);
    return this.reached;
  }

  /** Gives the time that no span covers yet to the phase. Returns the present time. */
  catchUp(): HrTime {
    const now = spanTime();
    if (this.open === 0 && this.phase !== undefined) {
      spanBudget.charge();
      tracer.startSpan(this.phase, { startTime: this.reached }, this.parent).end(now);
    }
    this.reached = now;
    return now;
  }
}
