import type { Cost } from "./cost.js";
import { AHEAD_RUN, RANKS, type Ranked } from "./order.js";

/** What a step takes of bytes or inodes: until it has ended, and for good. */
export interface Meter {
  during(cost: Cost): number;
  after(cost: Cost): number;
}

/** Consecutive steps: what they take for good, and the most that they take at any moment. */
interface Span {
  readonly sum: number;
  readonly peak: number;
}

const EMPTY: Span = { sum: 0, peak: Number.NEGATIVE_INFINITY };
const joined = (first: Span, second: Span): Span => ({
  sum: first.sum + second.sum,
  peak: Math.max(first.peak, first.sum + second.peak),
});

/**
 * The peak of a plan in the order of its runs, from one pass in the order of the plan. That needs no sort, since
 * `joined` is associative: each run of the present phase has a span of its own, and they are joined when it ends.
 */
export class PeakUsage {
  /** The sum of what each step needs while it runs. */
  total = 0;
  /** The deletions that go ahead need nothing, and neither does any step before them. */
  private aheadSum = 0;
  private earlier = EMPTY;
  private phase = 0;
  private readonly runs: Span[] = Array(RANKS).fill(EMPTY);

  constructor(private readonly meter: Meter) {}

  get peak(): number {
    return this.aheadSum + this.runs.reduce(joined, this.earlier).peak;
  }

  add({ run, cost }: Ranked): void {
    const sum = this.meter.after(cost);
    if (run === AHEAD_RUN) {
      this.aheadSum += sum;
      return;
    }
    if (Math.floor(run / RANKS) !== this.phase) {
      this.phase = Math.floor(run / RANKS);
      this.earlier = this.runs.reduce(joined, this.earlier);
      this.runs.fill(EMPTY);
    }
    const during = this.meter.during(cost);
    this.total += during;
    // A deletion that keeps nothing works on a full volume (I20).
    this.runs[run % RANKS] = joined(this.runs[run % RANKS]!, { sum, peak: during > 0 ? during : EMPTY.peak });
  }
}
