import { waitFor } from "../../model/async/waiting.js";

/** How long a report or a metrics export waits for the result of one query. */
const WAIT_MS_MAX = 2_000;
const PAUSE_MS_MAX = 3_600_000;

export interface Probed<T> {
  readonly value: T;
  readonly timeMs: number;
}

/** Queries a source that may be slow or hang. At most one query is in flight, so hung ones do not pile up (I14). */
export class Probe<T> {
  private last: Probed<T> | undefined;
  private dueMs = 0;
  private isAsking = false;
  private waited: Promise<unknown> = Promise.resolve();

  /**
   * `ask` runs the query. Its result is reused for `pauseFactor` times as long as the query took, so expensive queries
   * run rarely. If the next query times out, `read` returns the old result, unless `pauseFactor` is 0.
   */
  constructor(
    private readonly ask: () => Promise<T>,
    private readonly pauseFactor = 0,
  ) {}

  /** Undefined if the query failed, or timed out without a usable cached result. */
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
