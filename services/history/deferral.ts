import { setTimeout as sleep } from "node:timers/promises";

/** Longer than a transaction at the limit takes. Journals grow meanwhile. */
const DEFERRED_MS_MAX = 20 * 60_000;

/**
 * Puts off the periodic compaction while a very large transaction runs, so that their memory does not add up (I14). A
 * compaction that something waits for, such as a mirror, a snapshot or a full volume, is never put off.
 */
export class Deferral {
  private holders = 0;

  constructor(private readonly msMax = DEFERRED_MS_MAX) {}

  hold(): Disposable {
    const stack = new DisposableStack();
    this.holders += 1;
    stack.defer(() => void this.holders--);
    return stack;
  }

  /** Resolves when nothing holds the compaction back, or after the longest wait. */
  async passed(lookMs: number, signal: AbortSignal): Promise<void> {
    const untilMs = performance.now() + this.msMax;
    while (this.holders > 0 && performance.now() < untilMs) await sleep(lookMs, undefined, { signal, ref: false });
  }
}
