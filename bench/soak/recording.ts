import { Latencies } from "./latencies.js";
import { increment, KINDS, type Kind, type Reading } from "./meter.js";

/** How often the counts are read. */
export const READING_MS = 10_000;
/** With fewer calls, the 99th percentile would only be the longest one. */
export const WINDOW_CALLS_MIN = 50;

/** The resources in use at one moment, with memory in MiB. */
export interface Usage {
  readonly atMs: number;
  /** Per replica. Undefined while it is down. */
  readonly residentMb: readonly (number | undefined)[];
  readonly descriptors: readonly (number | undefined)[];
  readonly redisMb: number;
  /** All of `.safefile/` on disk, and its packs alone. */
  readonly storeMb: number;
  readonly packsMb: number;
}

/** By then the caches are full and the heap has found its size. A shorter run uses its first sixth instead. */
export const WARM_UP_MS = 10 * 60_000;

export const warmMsOf = (usages: readonly Pick<Usage, "atMs">[]): number =>
  Math.min(WARM_UP_MS, (usages.at(-1)?.atMs ?? 0) / 6);

export interface Kill {
  readonly atMs: number;
  readonly member: string;
  /** How long it took until the replica was ready again. */
  readonly downMs: number;
}

type ByKind = Record<Kind, Latencies>;

/** All measurements of a run. Its size depends only on the length of the run. Times count from the start. */
export class Recording {
  readonly usages: Usage[] = [];
  readonly kills: Kill[] = [];
  readonly outcomes = new Map<string, number>();
  readonly errors = new Map<string, number>();
  readonly all = byKind();
  /** One for each reading, of all processes together. */
  readonly windows: ByKind[] = [];
  writtenBytes = 0;

  hear({ latencies, outcomes, errors, writtenBytes }: Reading, at: number): void {
    this.writtenBytes += writtenBytes;
    for (let missing = this.windows.length; missing <= at; missing++) this.windows.push(byKind());
    for (const [kind, packed] of latencies) {
      this.windows[at]?.[kind].merge(packed);
      this.all[kind].merge(packed);
    }
    for (const [outcome, count] of outcomes) increment(this.outcomes, outcome, count);
    for (const [reason, count] of errors) increment(this.errors, reason, count);
  }

  get calls(): number {
    return KINDS.reduce((sum, kind) => sum + this.all[kind].count, 0);
  }
}

const byKind = (): ByKind => ({
  write: new Latencies(),
  read: new Latencies(),
  upload: new Latencies(),
  lock: new Latencies(),
});
