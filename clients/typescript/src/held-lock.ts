import { status as Code } from "@grpc/grpc-js";
import type { Lock } from "./gen/safefile/v1/lock_service_pb.js";
import type { Locks } from "./locks.js";
import { SafefileError } from "./safefile-error.js";

/** The pause after a failed renewal. Renewals are repeated until the lock expires. */
const RETRY_MS = 200;
/**
 * The usual deadline of one renewal attempt. If a replica hangs, the attempt must fail early enough to leave time for
 * another before the lock expires.
 */
const ATTEMPT_MS = 5_000;
/** The deadline of a release. The lock expires by itself, so an outage need not hold up its program for longer. */
export const RELEASE_MS = 10_000;

/** A client lock that is renewed until it is released. Disposing of it releases it. */
export class HeldLock implements AsyncDisposable {
  readonly #locks: Locks;
  readonly #ttlMs: number;
  readonly #losing = new AbortController();
  readonly #ending = new AbortController();
  readonly #renewing: Promise<void>;
  #endsMs: number;

  /**
   * `askedMs` is the `performance.now()` at which the last renewal was requested. The lock lasts for at least `ttlMs`
   * from then on, however long the answer took. After `closing`, the lock is left to expire.
   */
  constructor(
    locks: Locks,
    readonly lock: Lock,
    ttlMs: number,
    askedMs: number,
    private readonly closing?: AbortSignal,
  ) {
    this.#locks = locks;
    this.#ttlMs = ttlMs;
    this.#endsMs = askedMs + ttlMs;
    this.#renewing = this.#renew();
  }

  /** Pass this as `lockId` to the changes that are made under the lock. */
  get lockId(): string {
    return this.lock.lockId;
  }

  /** The fencing token of the exclusive paths, which all have the same. It rises with each new holder. */
  get fencingToken(): bigint {
    return this.lock.targets.find(({ fencingToken }) => fencingToken > 0n)?.fencingToken ?? 0n;
  }

  /** Aborted with LOCK_LOST when the lock is lost, or may be. */
  get signal(): AbortSignal {
    return this.#losing.signal;
  }

  /**
   * Throws if the lock is lost. It also checks the expiry time itself, because after a long pause of the process the
   * renewal timer may not have run yet.
   */
  throwIfLost(): void {
    if (performance.now() >= this.#endsMs) this.#losing.abort(this.#expired());
    this.signal.throwIfAborted();
  }

  /** The LOCK_LOST error for a lock that has expired. `cause` is the error of the last failed renewal. */
  #expired(cause?: unknown): SafefileError {
    const why = cause instanceof Error ? ` The last renewal failed: ${cause.message}` : "";
    const message = `The lock ${this.lockId} ran out before it was renewed, so another program may hold it. Acquire a new lock, and read the files again.${why}`;
    return new SafefileError(Code.ABORTED, message, { reason: "LOCK_LOST", metadata: { lock_id: this.lockId }, cause });
  }

  async #renew(): Promise<void> {
    let failure: unknown;
    for (let waitMs = this.#ttlMs / 3; ; ) {
      await this.#sleep(Math.min(waitMs, this.#endsMs - performance.now()));
      if (this.#ending.signal.aborted) return;
      if (performance.now() >= this.#endsMs) return this.#losing.abort(this.#expired(failure));
      const askedMs = performance.now();
      try {
        const deadlineMs = Math.max(1, Math.min(this.#endsMs - askedMs, Math.max(ATTEMPT_MS, this.#ttlMs / 6)));
        await this.#locks.renew(this.lockId, { ttlMs: this.#ttlMs, deadlineMs, signal: this.#ending.signal });
        this.#endsMs = askedMs + this.#ttlMs;
        waitMs = this.#ttlMs / 3;
      } catch (error) {
        if (this.#ending.signal.aborted) return;
        if (error instanceof SafefileError && error.reason === "LOCK_LOST") return this.#losing.abort(error);
        failure = error;
        waitMs = this.closing?.aborted ? this.#ttlMs : RETRY_MS;
      }
    }
  }

  #sleep(ms: number): Promise<void> {
    const { signal } = this.#ending;
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        signal.removeEventListener("abort", end);
        resolve();
      };
      // The timer is unref'd, so that renewals alone do not keep the process alive once its work is done.
      const timer = setTimeout(end, Math.max(0, ms)).unref();
      if (signal.aborted) end();
      else signal.addEventListener("abort", end, { once: true });
    });
  }

  /** Releases the lock. Returns false when it had ended before. */
  async release(): Promise<boolean> {
    if (this.#ending.signal.aborted) return false;
    this.#ending.abort();
    await this.#renewing;
    return await this.#locks.release(this.lockId, { deadlineMs: RELEASE_MS });
  }

  /** A failed release does not turn successful work into an error: the lock expires by itself. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => undefined);
  }
}
