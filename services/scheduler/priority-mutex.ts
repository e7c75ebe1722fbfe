/** A waiter lets those of the next higher priority pass for this long, so that a stream of them cannot starve it. */
const PASSING_MS = 2_000;
/** A holder that has got its place by its age keeps it this long. */
const SLICE_MS = 200;

interface Waiter<Holder> {
  readonly holder: Holder;
  readonly rank: number;
  readonly dueMs: number;
  admit(): void;
}

/** One place, and those who wait for it: by rank, the lowest first, and then in the order of arrival. */
export class PriorityMutex<Holder> {
  holder: Holder | undefined;
  private rank = 0;
  private keptUntilMs = 0;
  private readonly waiters: Waiter<Holder>[] = [];

  /** Whether the holder should give way. */
  get isAwaited(): boolean {
    return this.hasBetterWaiter && performance.now() >= this.keptUntilMs;
  }

  private get hasBetterWaiter(): boolean {
    return this.waiters.some(({ rank }) => rank < this.rank);
  }

  /** Resolves when `holder` has the place. An abort ends the wait at once. */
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

  /** Does nothing unless `holder` has the place. */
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
