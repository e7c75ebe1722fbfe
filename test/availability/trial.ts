import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../services/model/async/waiting.js";
import type { Driver } from "../conformance/driver.js";
import { Cleanup } from "../support/cleanup.js";
import { startBalancer } from "./balancer.js";
import { Caller, type Noticed } from "./caller.js";
import type { SUCCESSIONS, TrialEvent } from "./events.js";
import { type ProgramKind, startProgram } from "./program.js";
import type { Prometheus } from "./prometheus.js";
import { NAMED_ADDRESS, type Site } from "./site.js";
import { runSuccession } from "./succession.js";

export const BARE = "bare stubs";
/** Longer than the default deadline of a call, and than the default time of a lock. */
const OUTAGE_MS_MAX = 35_000;
const SHORT_TTL_MS = 6_000;
const POLL_MS = 100;

export interface Trial {
  readonly site: Site;
  readonly drivers: ReadonlyMap<string, Driver>;
  /** Starts another process with the library of this language. */
  startDriver(language: string, cleanup: Cleanup): Driver;
  readonly prometheus: Prometheus | undefined;
  /** The arguments of the drivers' `open`. */
  readonly connection: object;
  readonly isBehindProxy: boolean;
  /** Drains are short, an outage ends once all programs work, and pauses are not judged. For a busy machine. */
  readonly isShort: boolean;
}

export type Limits = Omit<TrialEvent, "happen">;

const directoryOf = (event: Limits, program: string): string => `${event.name} ${program}`.replace(/\W+/g, "-");

const kindOf = (program: string): ProgramKind => (program === BARE ? BARE : "library");

/** Lets one program for each driver work through an event. Returns what each has noticed. */
export async function runEvent(trial: Trial, event: TrialEvent): Promise<Map<string, Noticed>> {
  if (!event.reach) return await runPrograms(trial, event);
  const cleanup = new Cleanup();
  try {
    const address = event.reach === "name" ? NAMED_ADDRESS : await startBalancer(cleanup, trial.site.addresses);
    return await runPrograms({ ...trial, drivers: librariesOf(trial), connection: { addresses: [address] } }, event);
  } finally {
    await cleanup.end();
  }
}

const librariesOf = ({ drivers }: Trial) => new Map([...drivers].filter(([name]) => name !== BARE));

async function runPrograms(trial: Trial, event: TrialEvent): Promise<Map<string, Noticed>> {
  const programs = new Map<string, Caller>();
  const ends = new Map<string, () => Promise<Noticed>>();
  for (const [name, driver] of trial.drivers) {
    const caller = new Caller(driver, directoryOf(event, name));
    await caller.tell("open", trial.connection);
    ends.set(name, await startProgram(caller, kindOf(name), trial.site.volume));
    programs.set(name, caller);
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
  const outage = async (): Promise<void> => {
    await (event.outlastsLocks && !trial.isShort ? sleep(OUTAGE_MS_MAX) : untilAllWork(3_000));
    if (event.alerts) await trial.prometheus?.untilFiring(event.alerts);
  };
  await event.happen(trial.site, outage);
  await trial.site.untilHealthy();
  await untilAllWork();
  return new Map(await Promise.all([...ends].map(async ([name, end]) => [name, await end()] as const)));
}

/** Gives each library a leader in a process of its own, which then fails. Returns what the successors have noticed. */
export async function runSuccessions(trial: Trial, event: (typeof SUCCESSIONS)[number]): Promise<Map<string, Noticed>> {
  const cleanup = new Cleanup();
  const reader = trial.site.connect();
  const run = async ([name, driver]: [string, Driver]) => {
    const leader = new Caller(trial.startDriver(name, cleanup), directoryOf(event, name));
    const successor = new Caller(driver, leader.directory);
    for (const caller of [leader, successor]) await caller.tell("open", trial.connection);
    const ttlMs = trial.isShort ? SHORT_TTL_MS : undefined;
    await runSuccession({ leader, successor, reader }, event.signal, ttlMs).catch(successor.failed);
    await successor.tell("close", {});
    return [name, successor.noticed] as const;
  };
  return new Map(await Promise.all([...librariesOf(trial)].map(run)).finally(() => cleanup.end()));
}

/** The first seconds of a JVM or of Node are slow by themselves. */
export const WARM_UP: TrialEvent = { name: "warm-up", pauseMsMax: Infinity, happen: () => sleep(10_000) };

/** Neither a service config nor nginx can tell a silent replica from a long call. */
const isPromised = ({ isBehindProxy }: Trial, { isSilent }: Limits, program: string): boolean =>
  !isSilent || !(isBehindProxy || program === BARE);

/** What a program has noticed although it should not have. */
export function violationsOf(trial: Trial, event: Limits, program: string, noticed: Noticed): string[] {
  if (!isPromised(trial, event, program)) return noticed.miscounts;
  const limitOf = (activity: string) => (activity === "create" && event.otherPathsMsMax) || event.pauseMsMax;
  const long = trial.isShort ? [] : [...noticed.pausesMs].filter(([activity, ms]) => ms > limitOf(activity));
  return [
    ...noticed.miscounts,
    ...new Set(noticed.failures),
    ...(noticed.lostLocks > 0 ? ["a lock was lost"] : []),
    ...long.map(([activity, ms]) => `${activity} paused for ${Math.round(ms)} ms`),
  ];
}
