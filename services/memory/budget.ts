import { PROCESS, WORK } from "./consumers.js";

export const MEMORY_BYTES_DEFAULT = 512 * 1024 * 1024;
/** The part of the budget that is planned. The rest is for garbage that V8 has not collected yet. */
export const PLANNED = 0.9;
const PROCESS_BYTES = PROCESS.reduce((sum, { bytes }) => sum + bytes, 0);
/** In a budget that hardly holds the process, work and caches still get this part. */
const AVAILABLE_SHARE_MIN = 1 / 4;
const FOR_CALLS = 7 / 8;
/**
 * A smaller cache is not counted. Many live only as long as one read, and the governor's looks keep a counted one from
 * being collected: V8 holds on to the target of a WeakRef that was asked for while it marks.
 */
const COUNTED_BYTES_MIN = 256 * 1024;

/** Memory that some work holds, until it is disposed of. */
export interface Drawn extends Disposable {
  resize(units: number): void;
}

/** What the budget needs of a cache. */
export interface Shrinking {
  readonly sizeBytes: number;
  /** Drops the entries that were idle too long, and then the oldest, down to `part` of its size. */
  shrink(part: number): void;
}

/** Counts the memory of work, and leaves the rest to the caches. consumers.ts lists both. */
export class Budget {
  /** Set by the governor: whether the process is near its limit, and the time of the last look. */
  isTight = false;
  nowMs = 0;
  /** V8 ends the process at this size. It is below the budget only where Node was started without `heapLimitFor`. */
  heapBytesMax = Number.POSITIVE_INFINITY;
  private workBytes = 0;
  /** Weak, for a budget that no governor looks at. */
  private readonly caches = new Set<WeakRef<Shrinking>>();
  private readonly counted = new WeakMap<Shrinking, WeakRef<Shrinking>>();
  private readonly collected = new FinalizationRegistry<WeakRef<Shrinking>>((cache) => this.caches.delete(cache));

  constructor(public bytesMax: number) {}

  /** What work and caches may take together. */
  get availableBytes(): number {
    const availableBytes = Math.max(PLANNED * this.bytesMax - PROCESS_BYTES, AVAILABLE_SHARE_MIN * this.bytesMax);
    return Math.min(availableBytes, PLANNED * this.heapBytesMax);
  }

  /** What calls may take of that. Background work always finds the rest. */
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

  /** Never refuses. Calls draw through `drawFor` (access/shares.ts), which does. */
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

  /** For a cache that has grown. It counts until a look finds it small again. */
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

  /** Shrinks the caches to `part` of their size, and to half of what is free: what they drop is garbage for a while. */
  fitCaches(part = 1): void {
    const caches = [...this.caches].flatMap((cache) => cache.deref() ?? []);
    const sizeBytes = caches.reduce((sum, cache) => sum + cache.sizeBytes, 0);
    // Without any cache, background work would read each block again for each record.
    const allowedBytes = Math.max(this.freeBytes / 2, this.availableBytes / 16);
    for (const cache of caches) {
      cache.shrink(Math.min(part, allowedBytes / (sizeBytes || 1)));
      if (cache.sizeBytes < COUNTED_BYTES_MIN) this.caches.delete(this.counted.get(cache)!);
    }
  }
}

/** The budget of this process. It has no limit until a replica governs it. */
export const memory = new Budget(Number.POSITIVE_INFINITY);
