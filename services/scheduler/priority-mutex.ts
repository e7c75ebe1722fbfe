/**
 * A mutex with priorities. Each waiter has a "rank", and a lower rank means a higher priority. To prevent starvation,
 * waiters age: one that has waited long enough is no longer overtaken.
 */

/**
 * The waiting time that makes up for one rank. For example, a waiter of rank 2 is overtaken by a waiter of rank 0 only
 * if that arrives less than 2 * PASSING_MS later.
 */
const PASSING_MS = 2_000;
/**
 * How long a holder may keep the mutex if it got it ahead of a waiter of higher priority, by having waited longer.
 * Without this grace period, that waiter would make the holder yield before it had done any work.
 */
const SLICE_MS = 200;

interface Waiter<Holder> {
  readonly holder: Holder;
  readonly rank: number;
  readonly dueMs: number;
  admit(): void;
}

/** A mutex that admits waiters by rank, the lowest first, with aging. Equal ranks are served in FIFO order. */
export class PriorityMutex<Holder> {
  holder: Holder | undefined;
  private rank = 0;
  private keptUntilMs = 0;
  private readonly waiters: Waiter<Holder>[] = [];

  /** Whether the holder should yield the mutex to a waiter of higher priority. */
  get isAwaited(): boolean {
    return this.hasBetterWaiter && performance.now() >= this.keptUntilMs;
  }

  private get hasBetterWaiter(): boolean {
    return this.waiters.some(({ rank }) => rank < this.rank);
  }

  /** Resolves when `holder` has the mutex. An abort ends the wait at once. */
  async enter(holder: Holder, rank: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const withdraw = (): void => {
      this.waiters.splice(this.waiters.indexOf(waiter), 1);
      reject(signal?.reason);
    };
    const admit = (): void => {
      signal?.removeEventListener("abort", withdraw);
      resolve();
    };
    const waiter = { holder, rank, dueMs: performance.now() + rank * PASSING_MS, admit };
    signal?.addEventListener("abort", withdraw, { once: true });
    this.waiters.splice(this.waiters.findLastIndex(({ dueMs }) => dueMs <= waiter.dueMs) + 1, 0, waiter);
    if (!this.holder) this.admitNext();
    await promise;
  }

  /** Does nothing unless `holder` has the mutex. */
  leave(holder: Holder): void {
    if (this.holder === holder) this.admitNext();
  }

  private admitNext(): void {
    const next = this.waiters.shift();
    this.holder = next?.holder;
    if (!next) return;
    this.rank = next.rank;
    this.keptUntilMs = this.hasBetterWaiter ? performance.now() + SLICE_MS : 0;
    next.admit();
  }
}
