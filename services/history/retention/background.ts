import type { Maintenance } from "../compaction/maintenance.js";

/** The pause after a search for expired revisions is this many times as long as it took. */
const PLAN_PAUSE_FACTOR = 20;

/** What else needs the maintenance of this replica. */
export interface Others {
  /** A capture, a snapshot, the mirror or a caller waits for its turn. */
  isWaiting(): boolean;
  /** A snapshot or the mirror takes an instant in place of a spoiled one. */
  isRepeating(): boolean;
}

/**
 * The retention and merges of a periodic run. A rewrite may take minutes, and begins again if another replica
 * replaces a pack. So the others wait for one rewrite at most. That may spoil an instant, and the next one waits for none.
 */
export class BackgroundRetention {
  /** The last run has given way, so the next one is due soon. */
  isBehind = false;
  /** A busy replica has a merge for every run. So merges and expired packs go first in turns while runs give way. */
  private isForExpired = false;
  /** When the next search is due, by the monotonic clock. */
  private planMs = 0;

  constructor(private readonly others: Others) {}

  async apply(run: Maintenance): Promise<void> {
    const { isWaiting, isRepeating } = this.others;
    let tries = 0;
    await run.withRetries(async () => {
      const isInTheWay = isRepeating() || (tries > 0 && isWaiting());
      tries += 1;
      if (!isInTheWay || !run.giveWay()) await this.attempt(run);
    });
    this.isBehind = run.hasGivenWay;
    this.isForExpired = run.hasGivenWay && !this.isForExpired;
  }

  private async attempt(run: Maintenance): Promise<void> {
    const startMs = performance.now();
    let plan = await run.plan("");
    if (startMs >= this.planMs) {
      await run.findExpired(plan);
      this.planMs = startMs + PLAN_PAUSE_FACTOR * (performance.now() - startMs);
    }
    const [forgotten] = await Promise.allSettled([run.forgetDue(plan)]);
    if (forgotten.status === "rejected" || forgotten.value) {
      const { isSurveyed } = plan;
      plan = await run.plan("");
      if (isSurveyed) await run.survey(plan);
    }
    await run.shrink(plan, false, { isAwaited: this.others.isWaiting, isForExpired: this.isForExpired });
    if (forgotten.status === "rejected") throw forgotten.reason;
  }
}
