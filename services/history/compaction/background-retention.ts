import type { Maintenance } from "./maintenance.js";

/** The interval between searches for expired revisions, as a multiple of the duration of the last search. */
const PLAN_PAUSE_FACTOR = 20;
/**
 * How long a running restore may postpone a search. After mass damage, the search visits each damaged path, and would
 * take processor time from the restore. A full volume starts its own search, which does not wait.
 */
const RESTORE_DELAY_MS_MAX = 3_600_000;

/** The part of periodic maintenance that removes expired revisions and merges packs. */
export class BackgroundRetention {
  /** When the next search is due, by the monotonic clock. */
  private planMs: number | undefined;

  async apply(run: Maintenance, isRestoring: boolean): Promise<void> {
    const startMs = performance.now();
    let plan = await run.plan("");
    this.planMs ??= startMs;
    if (startMs >= this.planMs + (isRestoring ? RESTORE_DELAY_MS_MAX : 0)) {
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
