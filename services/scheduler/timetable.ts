import { pause } from "../model/async/waiting.js";
import type { Scheduler } from "./scheduler.js";
import { PERIODIC, type PeriodicName, type PeriodSetting, type StartPhase, type TaskPeriod } from "./table.js";

/**
 * A periodic task returns this if it has left work undone. The pause before its next run is then shortened to at most
 * `BEHIND_BEATS` times the setting `heartbeatMs`.
 */
export const BEHIND = Symbol("behind");
const BEHIND_BEATS = 5;

/** The work of each periodic task; undefined where this replica has no use for it. The signal ends a run early. */
export type PeriodicWork = Readonly<Record<PeriodicName, ((signal: AbortSignal) => unknown) | undefined>>;

/**
 * One signal for each stage of a shutdown. `drain` is aborted when the replica begins to drain, `close` when its
 * changes have ended, and `exit` when it has answered its last call.
 */
export type Ends = Readonly<Record<"drain" | NonNullable<TaskPeriod["until"]>, AbortSignal>>;

/** Starts the periodic tasks when they are due. A failed run is reported, and the next one follows. */
export class Timetable {
  private readonly loops: Promise<unknown>[] = [];

  constructor(
    private readonly scheduler: Scheduler,
    private readonly periodicWork: PeriodicWork,
    private readonly settings: Readonly<Record<PeriodSetting, number | undefined>>,
    private readonly ends: Ends,
    private readonly onFailed: (name: PeriodicName, error: unknown, isRepeat: boolean) => void,
  ) {}

  /**
   * Starts the tasks that belong to a phase of the replica's startup. For `recovered`, waits for the first run of each.
   */
  async begin(phase: StartPhase): Promise<void> {
    for (const [name, period] of Object.entries(PERIODIC) as [PeriodicName, TaskPeriod][]) {
      if (period.from !== phase || !this.periodicWork[name]) continue;
      const ran = Promise.withResolvers<void>();
      const loop = this.repeat(name, period, ran.resolve).finally(ran.resolve);
      if (period.until !== "exit") this.loops.push(loop);
      if (phase === "recovered") await ran.promise;
    }
  }

  /** Resolves when all periodic tasks have stopped, except those with `until: "exit"`. */
  async ended(): Promise<void> {
    await Promise.all(this.loops);
  }

  private async repeat(name: PeriodicName, { every, until, pace }: TaskPeriod, onRun: () => void): Promise<void> {
    const signal = this.ends[until ?? "drain"];
    const periodMs = Math.min(
      ...every.map((each) => (typeof each === "number" ? each : this.settings[each] || Infinity)),
    );
    const soonMs = Math.min(periodMs, BEHIND_BEATS * (this.settings.heartbeatMs ?? periodMs));
    let hasFailed = false;
    const run = async (): Promise<unknown> => {
      try {
        const result = await this.scheduler.start(name, async () => await this.periodicWork[name]?.(signal));
        hasFailed = false;
        return result;
      } catch (error) {
        if (!signal.aborted) this.onFailed(name, error, hasFailed);
        hasFailed = true;
        return undefined;
      } finally {
        onRun();
      }
    };
    // With "clock", run at multiples of the period on the wall clock. The task that stores the replica's metrics needs
    // this: they are summed per minute, so a sampling interval must not straddle two minutes. The extra 2 ms allow for
    // a timer that fires early.
    if (pace === "clock") while (await pause(periodMs - (Date.now() % periodMs) + 2, signal, false)) void run();
    if (pace === "pause") await pause(periodMs, signal, false);
    while (!signal.aborted) await pause((await run()) === BEHIND ? soonMs : periodMs, signal, false);
  }
}
