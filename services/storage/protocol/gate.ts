import type { ColdPaths } from "./cold-paths.js";

/** Counts the unfinished operations that called `Gate.enter` between two calls of `Gate.drained`. */
interface Cohort {
  size: number;
  onEmpty?: () => void;
}

/**
 * Tracks the in-flight changes and lock acquisitions that may take batons (per-path ownership records). Compaction uses
 * the gate to wait until earlier work has ended.
 */
export class Gate {
  private cohort: Cohort = { size: 0 };
  private earlier: Promise<unknown> = Promise.resolve();

  constructor(private readonly cold: Pick<ColdPaths, "waiting">) {}

  /**
   * Registers one piece of work; waits until this replica has joined the volume. The caller disposes of the result when
   * the work ends.
   */
  enter(signal?: Pick<AbortSignal, "throwIfAborted">): Disposable | Promise<Disposable> {
    signal?.throwIfAborted();
    const waiting = this.cold.waiting();
    if (waiting) return waiting.then(() => this.enter(signal));
    const { cohort } = this;
    cohort.size += 1;
    return {
      [Symbol.dispose]() {
        cohort.size -= 1;
        if (cohort.size === 0) cohort.onEmpty?.();
      },
    };
  }

  /** Resolves when all that has entered before this call has ended. */
  async drained(): Promise<void> {
    const { cohort } = this;
    this.cohort = { size: 0 };
    if (cohort.size > 0) {
      const emptied = new Promise<void>((resolve) => {
        cohort.onEmpty = resolve;
      });
      this.earlier = this.earlier.then(() => emptied);
    }
    await this.earlier;
  }
}
