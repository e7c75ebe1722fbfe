import { waitFor } from "../../model/waiting.js";

/** How long a report or an export waits for one answer. */
const WAIT_MS_MAX = 2_000;
const PAUSE_MS_MAX = 3_600_000;

export interface Probed<T> {
  readonly value: T;
  readonly timeMs: number;
}

/** Asks something that may be slow or hang, one question at a time, so that unanswered ones do not pile up (I14). */
export class Probe<T> {
  private last: Probed<T> | undefined;
  private dueMs = 0;
  private isAsking = false;
  private waited: Promise<unknown> = Promise.resolve();

  /** An answer is used again for `pauseFactor` times as long as it took, and then until there is a newer one. */
  constructor(
    private readonly ask: () => Promise<T>,
    private readonly pauseFactor = 0,
  ) {}

  /** Undefined when the question failed, or has no answer in time. */
  async read(): Promise<Probed<T> | undefined> {
    if (!this.isAsking && performance.now() >= this.dueMs)
      this.waited = waitFor(this.refresh(), WAIT_MS_MAX, undefined, false);
    await this.waited;
    return this.isAsking && this.pauseFactor === 0 ? undefined : this.last;
  }

  private async refresh(): Promise<void> {
    const startMs = performance.now();
    const timeMs = Date.now();
    this.isAsking = true;
    this.last = await this.ask().then(
      (value) => ({ value, timeMs }),
      () => undefined,
    );
    this.isAsking = false;
    this.dueMs = performance.now() + Math.min(PAUSE_MS_MAX, this.pauseFactor * (performance.now() - startMs));
  }
}
