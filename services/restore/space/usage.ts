import type { Cost } from "./cost.js";
import { AHEAD_RUN, RANKS, type RankedCost } from "./order.js";

/** Measures a step in bytes or inodes: its need while it runs, and its net use afterwards. */
export interface Meter {
  during(cost: Cost): number;
  after(cost: Cost): number;
}

/** The net use and the peak use of consecutive steps. */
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
 * Computes the peak space that a restore plan uses. A plan consists of phases, and the steps of each phase execute in
 * `RANKS` groups, called runs (order.ts). So the execution order differs from the plan order in which `add` is called.
 *
 * No sort is needed, since `joined` is associative: each run of the current phase accumulates its own span, and the
 * spans are joined when the phase ends.
 */
export class PeakUsage {
  /** The sum of what each step needs while it runs. */
  total = 0;
  /**
   * The net use of the deletions that run before all phases to free space (`AHEAD_RUN`). They need no space while they
   * run, so only their sum matters: it shifts the level at which the other steps start.
   */
  private aheadSum = 0;
  private earlier = EMPTY;
  private phase = 0;
  private readonly runs: Span[] = Array(RANKS).fill(EMPTY);

  constructor(private readonly meter: Meter) {}

  get peak(): number {
    return this.aheadSum + this.runs.reduce(joined, this.earlier).peak;
  }

  add({ run, cost }: RankedCost): void {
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
    // A step that needs no space, such as a deletion of a file that is already backed up, works even on a full volume
    // (I20). So it does not count towards the peak.
    this.runs[run % RANKS] = joined(this.runs[run % RANKS]!, { sum, peak: during > 0 ? during : EMPTY.peak });
  }
}
