/**
 * Keeps the resident size of the process below its memory budget. V8 and glibc do not know that budget, and left alone
 * they keep more garbage and freed memory than there is live data. The governor polls the resident size, and acts in
 * three stages:
 *
 * - Always: it shrinks the caches to fit beside the memory that calls and tasks have reserved. It lets the heap grow
 *   between two collections only by about the unused budget, and at most to twice its size.
 * - Above 3/4 of the budget ("tight"): it returns freed memory to the operating system every second.
 * - Above 9/10 of the budget: it halves the caches, and forces a garbage collection.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { type Budget, MEMORY_BYTES_DEFAULT, PLANNED } from "./budget.js";
import { cgroupLimitBytes } from "./cgroup.js";

const TIGHT = 3 / 4;
/**
 * Bounds on how much V8 may grow the heap between two collections, in percent. Less growth means more collections: at
 * 50 instead of 100, a write takes 20 % more CPU.
 */
const GROWTH = { min: 20, max: 100, step: 10 };
const TRIM_MS = { usual: 10_000, tight: 1_000 };
/** A forced collection blocks the event loop, so the next one waits at least this multiple of its duration. */
const REST_FACTOR = 10;
const REST_MS_MIN = 1_000;
/**
 * The fraction of a cgroup's memory limit that the budget may use. The rest is for kernel memory and child processes,
 * which count against the same limit.
 */
const OF_CGROUP = 0.9;

/** The memory budget: the setting `memoryBytesMax`, reduced if necessary to fit the cgroup's limit. */
export const budgetBytesOf = (memoryBytesMax = MEMORY_BYTES_DEFAULT, cgroupBytes = cgroupLimitBytes()): number =>
  Math.min(memoryBytesMax, Math.floor(OF_CGROUP * cgroupBytes) || memoryBytesMax);

/** The measurements and controls of the runtime that the governor uses. */
export interface Runtime {
  usage(): Pick<NodeJS.MemoryUsage, "rss" | "heapUsed" | "external">;
  nowMs(): number;
  letHeapGrow(percent: number): void;
  collect(): void;
  /** Gives freed memory back to the system. */
  trim(isTight: boolean): void;
}

export class Governor {
  private percent = 0;
  private trimmedMs = 0;
  private restsUntilMs = 0;

  constructor(
    private readonly budget: Budget,
    private readonly runtime: Runtime,
  ) {}

  poll(): void {
    const { budget, runtime } = this;
    const { rss, heapUsed, external } = runtime.usage();
    const nowMs = runtime.nowMs();
    budget.nowMs = nowMs;
    budget.isTight = rss > TIGHT * budget.bytesMax;
    // Choose by what percentage V8 may grow the heap, so that the growth fits into the unused budget. V8 applies the
    // percentage to the bytes that survive its next collection, which are not known yet. Use the current size instead.
    // It is an upper bound, so the percentage comes out too low rather than too high.
    const steps = Math.floor((100 * (PLANNED * budget.bytesMax - rss)) / (heapUsed + external) / GROWTH.step);
    const percent = Math.min(GROWTH.max, Math.max(GROWTH.min, steps * GROWTH.step));
    if (percent !== this.percent) runtime.letHeapGrow(percent);
    this.percent = percent;

    const isFull = rss > PLANNED * budget.bytesMax && nowMs >= this.restsUntilMs;
    budget.fitCaches(isFull ? 1 / 2 : 1);
    if (isFull) {
      runtime.collect();
      this.restsUntilMs = nowMs + Math.max(REST_MS_MIN, REST_FACTOR * (runtime.nowMs() - nowMs));
    }
    if (isFull || nowMs - this.trimmedMs >= (budget.isTight ? TRIM_MS.tight : TRIM_MS.usual)) {
      this.trimmedMs = nowMs;
      runtime.trim(budget.isTight);
    }
  }
}

/** Sets the budget of this process. The scheduler calls `Governor.poll` ten times a second. */
export function governorOf(budget: Budget, memoryBytesMax: number | undefined, trim: Runtime["trim"]): Governor {
  budget.bytesMax = budgetBytesOf(memoryBytesMax);
  budget.heapBytesMax = getHeapStatistics().heap_size_limit;
  return new Governor(budget, {
    usage: () => process.memoryUsage(),
    nowMs: () => performance.now(),
    letHeapGrow: (percent) => setFlagsFromString(`--heap-growing-percent=${percent}`),
    // Needs `--expose-gc` (node-arguments.ts).
    collect: () => globalThis.gc?.(),
    trim,
  });
}
