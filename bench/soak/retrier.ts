import { setTimeout as sleep } from "node:timers/promises";
import { status as Code } from "@grpc/grpc-js";
import { type SafefileClient, SafefileError } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import { increment } from "./meter.js";
import { Violation } from "./violation.js";

/**
 * A capture, a snapshot or a shipment waits for compactions and for killed replicas, so it gets longer than a write.
 */
export const PATIENCE_MS = 600_000;
export const AGAIN_MS = 500;

/** Whether a kill or a slow machine explains an error. */
export const passes = (error: unknown): boolean =>
  error instanceof SafefileError &&
  ([undefined, "LOCK_FENCED"].includes(error.reason) ||
    [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED].includes(error.code));

/** Makes the long calls, which must succeed in the end, at whichever replica lives. */
export class Retrier {
  constructor(
    private readonly clients: readonly SafefileClient[],
    private readonly rng: Rng,
    /** The errors after which a call was repeated, by reason. */
    readonly errors = new Map<string, number>(),
  ) {}

  /** Repeats `call` after an error that `passes`. Any other error is a violation. */
  async call<T>(about: string, call: (client: SafefileClient, signal: AbortSignal) => Promise<T>): Promise<T> {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    for (;;) {
      try {
        return await call(this.rng.of(this.clients), signal);
      } catch (error) {
        if (!(error instanceof SafefileError)) throw error;
        const { reason, status } = error;
        if (!passes(error) || signal.aborted)
          throw Violation.at(about, `an answer within ${PATIENCE_MS} ms`, `${reason ?? status}: ${error}`);
        increment(this.errors, reason ?? status);
        await sleep(AGAIN_MS);
      }
    }
  }
}

/** Begins a round every `periodMs`, or at the end of the one before if that takes longer, until `stop`. */
export async function every(periodMs: number, stop: AbortSignal, round: () => Promise<void>): Promise<void> {
  for (let dueMs = performance.now() + periodMs; ; ) {
    await sleep(Math.max(0, dueMs - performance.now()), undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return;
    dueMs = performance.now() + periodMs;
    await round();
  }
}
