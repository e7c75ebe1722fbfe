import { status as Code } from "@grpc/grpc-js";
import { cancelled } from "./channel.js";
import { SafefileError } from "./safefile-error.js";
import { pause } from "./signals.js";

const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 2_000;
const TRANSIENT: ReadonlySet<Code> = new Set([
  Code.UNAVAILABLE,
  Code.DEADLINE_EXCEEDED,
  Code.RESOURCE_EXHAUSTED,
  Code.ABORTED,
]);

/** The pauses of a loop that only its caller ends, such as `follow` or `lead`. */
export class Backoff {
  #pauseMs = PAUSE_MS_MIN;

  constructor(private readonly signal: AbortSignal) {}

  /** Pauses after a transient error. Throws any other error, and CANCELLED once the signal is aborted. */
  async after(error: unknown): Promise<void> {
    // A deadlock would come again, because the caller keeps its other locks.
    if (!(error instanceof SafefileError) || !TRANSIENT.has(error.code) || error.reason === "LOCK_DEADLOCK")
      throw error;
    await pause(Math.max(this.#pauseMs * (1 - Math.random() / 2), error.retryAfterMs ?? 0), this.signal);
    if (this.signal.aborted) throw cancelled(this.signal, undefined, undefined);
    this.#pauseMs = Math.min(PAUSE_MS_MAX, 2 * this.#pauseMs);
  }

  reset(): void {
    this.#pauseMs = PAUSE_MS_MIN;
  }
}
