import { pause } from "../../services/model/async/waiting.js";
import type { Driver } from "../conformance/driver.js";

/** What a program has noticed during one event. */
export interface Noticed {
  calls: number;
  readonly failures: string[];
  lostLocks: number;
  gaps: number;
  /** The longest call of each verb; the longest delays of `watch` and `follow`; the longest wait for any `create`. */
  readonly pausesMs: Map<string, number>;
  /** What is wrong even where calls may fail, such as a change that counts twice, or that a watch has missed. */
  readonly miscounts: string[];
}

/** Something that a program does throughout an event. The function ends it, and notes what is wrong. */
export type Activity = (caller: Caller) => Promise<() => Promise<void>>;

export interface Revision {
  readonly path: string;
  readonly revision: string | number;
}

/** How long a watch, a follower or a standby gets to catch up at the end. */
export const CATCH_UP = { pauseMs: 20, msMax: 20_000 };

/** One client in a driver. It never repeats a call, and notes how its calls fare. */
export class Caller {
  readonly noticed: Noticed = { calls: 0, failures: [], lostLocks: 0, gaps: 0, pausesMs: new Map(), miscounts: [] };
  /** When the call of each acknowledged change began. */
  readonly acknowledged = new Map<Revision, number>();
  private readonly ending = new AbortController();
  private readonly loops: Promise<unknown>[] = [];
  /** When the last finished round of each loop began. */
  private readonly begunMs: number[] = [];

  constructor(
    readonly driver: Driver,
    /** Also names its client, its lock and its watch in the driver. */
    readonly directory: string,
  ) {}

  get ended(): AbortSignal {
    return this.ending.signal;
  }

  /** The call's time beyond `dueMs` counts as a pause. An error has its reason as the cause. */
  async tell<T>(verb: string, args: object, dueMs = 0): Promise<T> {
    // The next events of a watch are no call of the service.
    if (verb !== "watchNext") this.noticed.calls += 1;
    const begunMs = performance.now();
    const { value, error } = await this.driver.tell({ verb, client: this.directory, args });
    this.notePause(verb, begunMs + dueMs);
    if (error)
      throw new Error(`${verb}: ${error.other ?? `${error.reason ?? error.code}: ${error.message}`}`, {
        cause: error.reason,
      });
    type Changed = { revision?: Revision };
    const { result, items = [] } = value as { result?: Changed; items?: Changed[] };
    for (const each of [result, ...items]) if (each?.revision) this.acknowledged.set(each.revision, begunMs);
    return value as T;
  }

  readonly failed = (error: Error): void => void this.noticed.failures.push(error.message);

  notePause(activity: string, sinceMs: number): void {
    const { pausesMs } = this.noticed;
    pausesMs.set(activity, Math.max(pausesMs.get(activity) ?? 0, performance.now() - sinceMs));
  }

  repeat(paceMs: number, work: (round: number) => Promise<unknown>): void {
    const at = this.begunMs.push(0) - 1;
    const loop = async (): Promise<void> => {
      for (let round = 1; await pause(paceMs * (0.5 + Math.random()), this.ended); round++) {
        const begunMs = performance.now();
        await work(round).catch(this.failed);
        this.begunMs[at] = begunMs;
      }
    };
    this.loops.push(loop());
  }

  /** Whether each loop has finished a round that began after `sinceMs`. */
  hasWorkedSince(sinceMs: number): boolean {
    return this.begunMs.every((ms) => ms > sinceMs);
  }

  async endLoops(): Promise<void> {
    this.ending.abort();
    await Promise.all(this.loops);
  }
}
