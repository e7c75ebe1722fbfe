import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../services/model/async/waiting.js";
import type { Driver } from "../conformance/driver.js";
import type { TrialEvent } from "./events.js";
import { type Noticed, Program } from "./program.js";
import type { Site } from "./site.js";

export const BARE = "bare stubs";
/** Longer than the default deadline of a call, and than the default time of a lock. */
const OUTAGE_MS_MAX = 35_000;
const POLL_MS = 100;

export interface Trial {
  readonly site: Site;
  readonly drivers: ReadonlyMap<string, Driver>;
  /** The arguments of the drivers' `open`. */
  readonly connection: object;
  readonly isBehindProxy: boolean;
  readonly hasOldClients: boolean;
  /** An outage ends once all programs work again, and pauses are printed but not judged. For a busy machine. */
  readonly isShort: boolean;
}

/** Lets one program for each driver work through an event. Returns what each has noticed. */
export async function runEvent(trial: Trial, event: TrialEvent): Promise<Map<string, Noticed>> {
  const programs = new Map<string, Program>();
  for (const [name, driver] of trial.drivers) {
    const directory = `${event.name} ${name}`.replace(/\W+/g, "-");
    const program = new Program(driver, directory, trial.hasOldClients && name !== BARE ? "append" : "update");
    await program.start(trial.connection);
    programs.set(name, program);
  }
  const untilAllWork = async (afterMs = 0): Promise<void> => {
    const sinceMs = performance.now() + afterMs;
    const awaited = [...programs].filter(([name]) => isPromised(trial, event, name) || afterMs === 0);
    await until({ pauseMs: POLL_MS, msMax: OUTAGE_MS_MAX }, () =>
      awaited.every(([, each]) => each.hasWorkedSince(sinceMs)),
    );
  };
  await untilAllWork();
  // The first calls of a program load its code.
  for (const { noticed } of programs.values()) noticed.pausesMs.clear();
  const outlastsLocks = !trial.isShort && event.name.startsWith("replica") && event.otherPathsMsMax === undefined;
  await event.happen(trial.site, () => (outlastsLocks ? sleep(OUTAGE_MS_MAX) : untilAllWork(3_000)));
  await trial.site.untilHealthy();
  await untilAllWork();
  const finish = async ([name, each]: [string, Program]) => [name, await each.finish(trial.site.volume)] as const;
  return new Map(await Promise.all([...programs].map(finish)));
}

/** The first seconds of a JVM or of Node are slow by themselves. */
export async function warmUp(trial: Trial): Promise<void> {
  await runEvent(trial, { name: "warm-up", pauseMsMax: Infinity, happen: () => sleep(10_000) });
}

/** Neither a service config nor nginx can tell a silent replica from a long call. */
const isPromised = ({ isBehindProxy }: Trial, { isSilent }: TrialEvent, program: string): boolean =>
  !isSilent || !(isBehindProxy || program === BARE);

/** What a program has noticed although it should not have. */
export function violationsOf(trial: Trial, event: TrialEvent, program: string, noticed: Noticed): string[] {
  if (!isPromised(trial, event, program)) return noticed.miscounts;
  const limitOf = (activity: string) => (activity === "create" && event.otherPathsMsMax) || event.pauseMsMax;
  const long = trial.isShort ? [] : [...noticed.pausesMs].filter(([activity, ms]) => ms > limitOf(activity));
  return [
    ...noticed.miscounts,
    ...new Set(noticed.failures),
    ...(noticed.lostLocks > 0 ? ["the lock was lost"] : []),
    ...long.map(([activity, ms]) => `${activity} paused for ${Math.round(ms)} ms`),
  ];
}
