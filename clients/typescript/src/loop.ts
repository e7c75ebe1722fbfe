import { status as Code } from "@grpc/grpc-js";
import { cancelled } from "./channel.js";
import { backoffMsOf, isTransient, type RetryPolicy, spreadMsOf } from "./retry.js";
import { SafefileError } from "./safefile-error.js";
import { pause } from "./signals.js";
import type { TroubleReporter } from "./trouble.js";

/** A loop that fails again within this time has not recovered, so its pauses keep growing. */
const RECOVERED_MS = 1_000;

/** Decides which errors `lead` and `follow` outlast, reports them, and pauses. See "Trouble" in CONTRACT.md. */
export class Loop {
  /** The service has accepted a request, so later errors are no mistakes of the caller. */
  isRunning = false;
  /** There was a failure since the last `recovered`. */
  isFailing = false;
  #failures = 0;
  #recoveredMs = 0;

  constructor(
    private readonly policy: RetryPolicy,
    private readonly reporter: TroubleReporter,
    private readonly signal: AbortSignal,
  ) {}

  /** Pauses after an error that may pass. Throws any other error, and CANCELLED once the signal is aborted. */
  async after(error: unknown, isUrgent = false): Promise<void> {
    if (!(error instanceof SafefileError)) throw error;
    this.throwIfCancelled();
    // A deadlock would come again, because the caller keeps its other locks.
    if (error.reason === "LOCK_DEADLOCK" || !(this.isRunning || isTransient(error))) throw error;
    // A replica ends each watch in this way when its credentials are due for a check.
    const isRoutine = !this.isFailing && error.code === Code.UNAVAILABLE && error.reason === "UNAUTHENTICATED";
    if (isRoutine || (!this.isFailing && performance.now() - this.#recoveredMs >= RECOVERED_MS)) this.#failures = 0;
    this.isFailing = true;
    if (!isRoutine) this.reporter.failed(error, isUrgent);
    const spreadMs = spreadMsOf(this.policy, error, this.#failures + 1);
    // The sum keeps the jitter when the server gives all callers the same delay.
    await pause(backoffMsOf(this.policy, ++this.#failures) + (error.retryAfterMs ?? 0) + spreadMs, this.signal);
    this.throwIfCancelled();
  }

  recovered(): void {
    if (this.isFailing) this.#recoveredMs = performance.now();
    this.isRunning = true;
    this.isFailing = false;
    this.reporter.recovered();
  }

  throwIfCancelled(): void {
    if (this.signal.aborted) throw cancelled(this.signal, undefined, undefined);
  }
}
