import { yieldIfDue } from "../../model/async/event-loop.js";
import { giveWayIfPausable } from "../../scheduler/waits.js";

/** The shortest wait. Timers are not more precise than this, so a shorter wait is carried over to the next call. */
const WAIT_MS_MIN = 2;
/** Unused rate accumulates for at most this long, which limits the burst after a pause. */
const CREDIT_MS = 100;
/** The longest single sleep. A longer wait is split, so that it notices an abort. */
const WAIT_MS_MAX = 100;

/** Limits background work to `bytesPerSecond`; 0 is no limit. `spend` also yields to the event loop regularly. */
export class Throttle {
  private paidUntilMs = performance.now();

  constructor(
    private readonly bytesPerSecond: number,
    readonly signal?: AbortSignal,
  ) {}

  /** Waits as long as `sizeBytes` take at that rate. Throws the reason of the signal once it is aborted. */
  async spend(sizeBytes: number): Promise<void> {
    this.signal?.throwIfAborted();
    if (this.bytesPerSecond > 0) await this.pay(sizeBytes);
    const pause = giveWayIfPausable() ?? yieldIfDue();
    if (!pause) return;
    await pause;
    this.signal?.throwIfAborted();
  }

  private async pay(sizeBytes: number): Promise<void> {
    const fromMs = Math.max(this.paidUntilMs, performance.now() - CREDIT_MS);
    this.paidUntilMs = fromMs + (1000 * sizeBytes) / this.bytesPerSecond;
    while (this.paidUntilMs >= performance.now() + WAIT_MS_MIN) {
      await new Promise((resolve) => setTimeout(resolve, Math.min(WAIT_MS_MAX, this.paidUntilMs - performance.now())));
      this.signal?.throwIfAborted();
    }
  }
}
