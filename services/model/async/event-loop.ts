/**
 * Cooperative time slicing for long work on the event loop (docs/internals/event-loop.md).
 *
 * One thread answers all calls, so every loop whose length depends on a request or a tree awaits `yieldIfDue` at each
 * step. Awaiting a settled promise, as after a cache hit, is not enough: that only queues a microtask.
 *
 * All suspended loops share one time slice per event-loop turn, and resume in FIFO order. So the delay that they add to
 * a call does not grow with their number. Shared state may change at each yield.
 *
 * A read whose caller has much more work than another caller *gives way*: it shares a much shorter slice with the other
 * such reads. It never sleeps, so it still gets all time that nobody else uses.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { performance } from "node:perf_hooks";

/** The length of a time slice: how long all such loops together may run before they yield to other calls. */
const SLICE_MS = 2;
/**
 * Under load, the slice grows to this fraction of the time that other calls took in the last turn, up to SLICE_MS_MAX.
 * More callers make each turn longer. With a fixed slice per turn, background work such as compaction would then get an
 * ever smaller share of the time, and fall behind.
 */
const SLICE_SHARE = 1 / 2;
const SLICE_MS_MAX = 20;
/** A small write takes about ten turns. Slices of this part of the usual length add less than the write's own time. */
const GIVING_WAY_PART = 1 / 16;
/** How many items `sortedInSlices` sorts or merges before it checks whether to yield. */
const RUN_ITEMS = 1_024;

/** The call that a loop works for (admission/work.ts). Background work and changes have none. */
export interface LoopOwner {
  /** Whether a caller with much less work has a call under way. */
  readonly givesWay: boolean;
  /** The place of this call in the queue of heavy reads; the lowest goes first. */
  readonly rankMs: number;
  /** Counts microseconds of the replica's time. */
  charge(units: number): void;
}

export const loopOwners = new AsyncLocalStorage<LoopOwner | undefined>();

const turnNow = (): number => performance.nodeTiming.uvMetricsInfo.loopCount;

/** One time slice per turn, and the loops that wait for it. */
class Slices {
  private readonly waiting: (() => void)[] = [];
  private slice = { turn: -1, endsMs: 0, unchargedMs: 0 };
  /**
   * `turn` is the last event-loop turn that resumed suspended loops. `pausedMs` is when a loop first yielded after that.
   * The time from `pausedMs` to the next resumption estimates how long other calls have run.
   */
  private resumed: { readonly turn: number; pausedMs?: number } = { turn: -1 };

  /** `part` scales the length of each slice. */
  constructor(private readonly part: number) {}

  isDue(): boolean {
    const nowMs = performance.now();
    if (nowMs < this.slice.endsMs) return false;
    if (this.slice.turn === turnNow()) return true;
    this.open(nowMs, SLICE_MS);
    return false;
  }

  /** The loop that meets the end of a slice pays for it. Over many slices, each call so pays for its own time. */
  suspend(owner: LoopOwner | undefined): Promise<void> {
    if (this.slice.unchargedMs > 0) owner?.charge(1_000 * this.slice.unchargedMs);
    this.slice.unchargedMs = 0;
    this.resumeLater();
    return new Promise((resolve) => this.waiting.push(resolve));
  }

  private open(nowMs: number, lengthMs: number): void {
    this.slice = { turn: turnNow(), endsMs: nowMs + this.part * lengthMs, unchargedMs: this.part * lengthMs };
  }

  private resumeLater(): void {
    this.resumed.pausedMs ??= performance.now();
    setImmediate(this.resumeNext);
  }

  /** Resumes the next suspended loop. Each turn opens a fresh slice, and loops resume in order until it is used up. */
  private readonly resumeNext = (): void => {
    if (this.resumed.turn !== turnNow()) {
      const nowMs = performance.now();
      const sharedMs = SLICE_SHARE * (nowMs - (this.resumed.pausedMs ?? nowMs));
      this.open(nowMs, Math.min(SLICE_MS_MAX, Math.max(SLICE_MS, sharedMs)));
      this.resumed = { turn: this.slice.turn };
      // A short slice may be over by now, and each turn must make progress.
      this.waiting.shift()?.();
    } else if (this.isDue()) this.resumeLater();
    else this.waiting.shift()?.();
  };
}

const usual = new Slices(1);
const short = new Slices(GIVING_WAY_PART);

/** If the current time slice is used up, returns a promise that resolves in a later turn. Otherwise undefined. */
export function yieldIfDue(): Promise<void> | undefined {
  const owner = loopOwners.getStore();
  const slices = owner?.givesWay ? short : usual;
  return slices.isDue() ? slices.suspend(owner) : undefined;
}

/** Calls `act` for each item, in order. */
export async function forEachInSlices<T>(items: Iterable<T>, act: (item: T, index: number) => unknown): Promise<void> {
  let index = 0;
  for (const item of items) {
    act(item, index++);
    const yielded = yieldIfDue();
    if (yielded) await yielded;
  }
}

export async function mapInSlices<T, U>(items: Iterable<T>, map: (item: T) => U): Promise<U[]> {
  const mapped: U[] = [];
  await forEachInSlices(items, (item) => mapped.push(map(item)));
  return mapped;
}

export async function filterInSlices<T>(items: Iterable<T>, keeps: (item: T) => unknown): Promise<T[]> {
  const kept: T[] = [];
  await forEachInSlices(items, (item) => keeps(item) && kept.push(item));
  return kept;
}

/** Calls `pick` for each item, and collects all returned values in one set. */
export async function setInSlices<T, U>(items: Iterable<T>, pick: (item: T) => readonly U[]): Promise<Set<U>> {
  const set = new Set<U>();
  await forEachInSlices(items, (item) => pick(item).map((each) => set.add(each)));
  return set;
}

/** As `Map.groupBy`. */
export async function groupInSlices<T, Key>(items: Iterable<T>, keyOf: (item: T) => Key): Promise<Map<Key, T[]>> {
  const groups = new Map<Key, T[]>();
  await forEachInSlices(items, (item) => {
    const key = keyOf(item);
    return groups.get(key)?.push(item) ?? groups.set(key, [item]);
  });
  return groups;
}

/** Iterates over the items with time slicing. Use it instead of `forEachInSlices` if the loop's body is async. */
export async function* inSlices<T>(items: Iterable<T>): AsyncGenerator<T> {
  for (const item of items) {
    yield item;
    await yieldIfDue();
  }
}

/** Like `toSorted`, with time slicing. It is a stable merge sort. */
export async function sortedInSlices<T>(items: readonly T[], compare: (left: T, right: T) => number): Promise<T[]> {
  await yieldIfDue();
  if (items.length <= RUN_ITEMS) return items.toSorted(compare);
  const left = await sortedInSlices(items.slice(0, items.length >> 1), compare);
  const right = await sortedInSlices(items.slice(left.length), compare);
  if (compare(left.at(-1) as T, right[0] as T) <= 0) return left.concat(right);
  const merged = left.concat(right);
  for (let [one, other] = [0, 0]; one < left.length; ) {
    const isLeft = other === right.length || compare(left[one] as T, right[other] as T) <= 0;
    merged[one + other] = (isLeft ? left[one++] : right[other++]) as T;
    if ((one + other) % RUN_ITEMS === 0) await yieldIfDue();
  }
  return merged;
}

/** The order of `sort` without an argument. */
export const byText = (left: string, right: string): number => (left < right ? -1 : Number(left > right));

/** Sorts by a text that is made once for each item. */
export async function sortedByInSlices<T>(items: Iterable<T>, keyOf: (item: T) => string): Promise<T[]> {
  const keyed = await mapInSlices(items, (item) => ({ item, key: keyOf(item) }));
  return await mapInSlices(
    await sortedInSlices(keyed, (left, right) => byText(left.key, right.key)),
    ({ item }) => item,
  );
}
