import type { Waiter } from "./waiter.js";

/** Few enough that their answers take little of one turn of the event loop. */
const ASKING_MAX = 8;

/**
 * Lets the routine polls of a crowd take turns. Otherwise, the longer a turn of the event loop lasts, the more polls are
 * due in the next, and renewals wait for them all. A waiter that was woken never waits here.
 */
export class Polls {
  private asking = 0;
  private readonly due = new Set<Waiter>();
  private round = { waiters: new Set<Waiter>(), dueMs: 0 };

  /**
   * Lets `waiter` sleep until its next poll, which is due within `againMs`. A few waiters poll at the same moment, so that
   * they share one write to each server.
   */
  async sleep(waiter: Waiter, againMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = performance.now();
    const { waiters: others, dueMs: theirMs } = this.round;
    if (others.size === 0 || others.size >= ASKING_MAX || theirMs <= nowMs)
      this.round = { waiters: new Set(), dueMs: nowMs + againMs };
    const { waiters, dueMs } = this.round;
    waiters.add(waiter);
    await waiter.sleep(Math.min(againMs, dueMs - nowMs), signal);
    waiters.delete(waiter);
    if (!waiter.isWoken && !signal.aborted) for (const other of waiters) other.wake();
  }

  /** Counts a question to the lock servers until disposal, and then starts the next poll. */
  count(): Disposable {
    this.asking += 1;
    return {
      [Symbol.dispose]: () => {
        this.asking -= 1;
        const [next] = this.due;
        if (next && this.asking < ASKING_MAX && this.due.delete(next)) next.wake();
      },
    };
  }

  /** Lets `waiter` sleep on for up to `msMax` while too many questions are under way. */
  async turnOf(waiter: Waiter, msMax: number, signal: AbortSignal): Promise<void> {
    if (this.asking < ASKING_MAX || msMax <= 0) return;
    this.due.add(waiter);
    await waiter.sleep(msMax, signal);
    this.due.delete(waiter);
  }
}
