import type { ColdPaths } from "./cold-paths.js";

/** The work that has entered between two calls of `drained`. */
interface Cohort {
  size: number;
  onEmpty?: () => void;
}

/** Counts the changes and lock raises that may take batons, so that a barrier can wait for them, or hold new ones back. */
export class Gate {
  private cohort: Cohort = { size: 0 };
  private earlier: Promise<unknown> = Promise.resolve();

  constructor(private readonly cold: Pick<ColdPaths, "waiting">) {}

  /** Waits while the upgrade pauses changes. The caller has to dispose of the pass when it has ended. */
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
