/**
 * The memory budget of the process. "Work" (client calls and background tasks) reserves memory from it, and caches use
 * what is left. The governor (governor.ts) polls the real memory use, and has the caches shrunk.
 */

import { PROCESS, WORK } from "./consumers.js";

export const MEMORY_BYTES_DEFAULT = 512 * 1024 * 1024;
/** The smallest budget that a replica keeps under load (test/memory/smallest.nightly.test.ts). */
export const MEMORY_BYTES_MIN = 384 * 1024 * 1024;
/** The fraction of the budget for live data. The rest is headroom for garbage that V8 has not collected yet. */
export const PLANNED = 0.9;
const PROCESS_BYTES = PROCESS.reduce((sum, { bytes }) => sum + bytes, 0);
/** The minimum fraction of the budget for work and caches, even if the fixed overhead leaves less. */
const AVAILABLE_SHARE_MIN = 1 / 4;
const FOR_CALLS = 7 / 8;
/**
 * The budget tracks only caches of at least this size. Many smaller caches are garbage after a single read, and
 * tracking would keep them alive. The reason is that each poll dereferences the WeakRef of every tracked cache, which
 * makes the cache survive a garbage collection that is in progress.
 */
const COUNTED_BYTES_MIN = 256 * 1024;

/** A reservation of memory from the budget. Disposing of it releases the memory. */
export interface Drawn extends Disposable {
  resize(units: number): void;
}

/** What the budget needs of a cache. */
export interface Shrinking {
  readonly sizeBytes: number;
  /**
   * Evicts entries that were idle too long, then the least recently used, until the fraction `part` of the size is
   * left.
   */
  shrink(part: number): void;
}

/** Counts the memory of work, and leaves the rest to the caches. consumers.ts lists both. */
export class Budget {
  /** Set by the governor (governor.ts): whether the process is near its limit, and the time of the last poll. */
  isTight = false;
  nowMs = 0;
  /**
   * V8's heap limit. Normally Node is started with a limit that matches the budget (node-arguments.ts). Otherwise the
   * heap limit may be the lower of the two, and then it bounds `availableBytes`.
   */
  heapBytesMax = Number.POSITIVE_INFINITY;
  private workBytes = 0;
  /** Weak references, so that unused caches are collected even if no governor polls this budget. */
  private readonly caches = new Set<WeakRef<Shrinking>>();
  private readonly counted = new WeakMap<Shrinking, WeakRef<Shrinking>>();
  private readonly collected = new FinalizationRegistry<WeakRef<Shrinking>>((cache) => this.caches.delete(cache));

  constructor(public bytesMax: number) {}

  /** What work and caches may take together. */
  get availableBytes(): number {
    const availableBytes = Math.max(PLANNED * this.bytesMax - PROCESS_BYTES, AVAILABLE_SHARE_MIN * this.bytesMax);
    return Math.min(availableBytes, PLANNED * this.heapBytesMax);
  }

  /** The part of `availableBytes` that calls may reserve. The rest is always left for background work. */
  get callBytesMax(): number {
    return FOR_CALLS * this.availableBytes;
  }

  get freeBytes(): number {
    return Math.max(0, this.availableBytes - this.workBytes);
  }

  /** Whether one more unit of this work fits. */
  hasSpace(name: keyof typeof WORK): boolean {
    return !this.isTight && WORK[name].unitBytes <= this.freeBytes;
  }

  /**
   * Reserves memory without checking any limit. Client calls use `drawFor` (admission/call-memory.ts), which checks first.
   */
  draw(name: keyof typeof WORK, units = 1): Drawn {
    let heldBytes = 0;
    const resize = (wanted: number): void => {
      const moreBytes = Math.floor(wanted * WORK[name].unitBytes) - heldBytes;
      heldBytes += moreBytes;
      this.workBytes += moreBytes;
    };
    resize(units);
    return { resize, [Symbol.dispose]: () => resize(0) };
  }

  /** Called when a cache has grown. The cache is tracked until `fitCaches` finds it below COUNTED_BYTES_MIN. */
  addCache(cache: Shrinking): void {
    if (cache.sizeBytes < COUNTED_BYTES_MIN) return;
    let weak = this.counted.get(cache);
    if (!weak) {
      weak = new WeakRef(cache);
      this.counted.set(cache, weak);
      this.collected.register(cache, weak);
    }
    this.caches.add(weak);
  }

  /**
   * Shrinks the caches to at most `part` of their size, and to half of the free memory. The other half is headroom:
   * evicted entries occupy memory until the next garbage collection.
   */
  fitCaches(part = 1): void {
    const caches = [...this.caches].flatMap((cache) => cache.deref() ?? []);
    const sizeBytes = caches.reduce((sum, cache) => sum + cache.sizeBytes, 0);
    // Always leave the caches 1/16 of the available memory. Without any cache, background work would read a whole block
    // again for each record.
    const allowedBytes = Math.max(this.freeBytes / 2, this.availableBytes / 16);
    for (const cache of caches) {
      cache.shrink(Math.min(part, allowedBytes / (sizeBytes || 1)));
      if (cache.sizeBytes < COUNTED_BYTES_MIN) this.caches.delete(this.counted.get(cache)!);
    }
  }
}

/** The budget of this process. It has no limit until `governorOf` sets one. */
export const memory = new Budget(Number.POSITIVE_INFINITY);
