/** A longer time between two calls of `sample` means that the process itself was paused. */
const SAMPLE_GAP_MS_MAX = 1_000;

/**
 * Detects a hung file system, such as one that is frozen or has lost its server. Calls then block their threads and
 * report no error. The detector counts the calls in flight and notes when one last completed, so it needs no timer per
 * call (I14). The process has one detector, because all volumes share the threads.
 */
export class StallDetector {
  private underWay = 0;
  /** The monotonic time of the last completion. It is also reset when a call starts while no other is in flight. */
  private signMs = 0;
  private probingSinceMs: number | undefined;
  private sampledMs = Number.POSITIVE_INFINITY;

  /** The number of calls, or batches of calls, in flight. */
  get pending(): number {
    return this.underWay;
  }

  /** Records the start of a call or batch. */
  begin(): void {
    if (this.underWay === 0) this.signMs = performance.now();
    this.underWay += 1;
  }

  /** Records its completion, with a result or an error. */
  end(): void {
    this.underWay -= 1;
    this.signMs = performance.now();
  }

  /** Counts a call while it is under way. */
  watch<T>(call: Promise<T>): Promise<T> {
    this.begin();
    const done = (): void => this.end();
    call.then(done, done);
    return call;
  }

  /**
   * Runs `call`, which should be a cheap write, and tracks its age separately. On a frozen file system reads still
   * complete, and keep resetting `signMs`, so a hung write would go unnoticed. Only one probe may run at a time.
   */
  async probe<T>(call: () => Promise<T>): Promise<T> {
    this.probingSinceMs ??= performance.now();
    try {
      return await call();
    } finally {
      this.probingSinceMs = undefined;
    }
  }

  /**
   * Returns `silentMs` without the pauses of this process, in which it could not see a completion. Call it several
   * times a second.
   */
  sample(): number {
    const nowMs = performance.now();
    const pausedMs = Math.max(0, nowMs - this.sampledMs - SAMPLE_GAP_MS_MAX);
    this.sampledMs = nowMs;
    this.signMs = Math.min(nowMs, this.signMs + pausedMs);
    if (this.probingSinceMs !== undefined) this.probingSinceMs = Math.min(nowMs, this.probingSinceMs + pausedMs);
    return this.silentMs;
  }

  /** How long calls have been in flight without any completion, or the age of the running probe if that is greater. */
  get silentMs(): number {
    const nowMs = performance.now();
    const callsMs = this.underWay === 0 ? 0 : nowMs - this.signMs;
    const probeMs = this.probingSinceMs === undefined ? 0 : nowMs - this.probingSinceMs;
    return Math.max(callsMs, probeMs);
  }
}

export const stallDetector = new StallDetector();

/** Wraps a function so that its calls are counted. */
export const tracked = <F extends (...args: never[]) => Promise<unknown>>(call: F): F =>
  ((...args: never[]) => stallDetector.watch(call(...args))) as F;
