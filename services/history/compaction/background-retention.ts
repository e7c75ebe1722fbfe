import type { Maintenance } from "./maintenance.js";

/** The interval between searches for expired revisions, as a multiple of the duration of the last search. */
const PLAN_PAUSE_FACTOR = 20;

/** The part of periodic maintenance that removes expired revisions and merges packs. */
export class BackgroundRetention {
  /** When the next search is due, by the monotonic clock. */
  private planMs = 0;

  async apply(run: Maintenance): Promise<void> {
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
    await run.shrink(plan, false);
    if (forgotten.status === "rejected") throw forgotten.reason;
  }
}
