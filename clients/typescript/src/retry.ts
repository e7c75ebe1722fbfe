import { status as Code } from "@grpc/grpc-js";
import { CALLS_MAX } from "./connection-pool.js";
import type { Failover } from "./failover.js";
import { SafefileError } from "./safefile-error.js";
import { pause } from "./signals.js";
import type { Token } from "./token.js";

/** How often, and for how long, an UNAVAILABLE call is repeated. All attempts carry the same request id. */
export interface RetryPolicy {
  /** How many attempts there are, the first one included. 1 means no retries. Default: no limit. */
  readonly attemptsMax: number;
  /** No attempt begins later than this after the first failure. */
  readonly timeMsMax: number;
  /**
   * The pause before the first retry. It doubles with each retry, up to `backoffMsMax`. Jitter shortens each pause by
   * up to half.
   */
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
}

export const RETRY_DEFAULT: RetryPolicy = {
  attemptsMax: Number.POSITIVE_INFINITY,
  timeMsMax: 30_000,
  backoffMsMin: 100,
  backoffMsMax: 5_000,
};

/** The key of an internal option that overrides the client's policy for one call. */
export const POLICY = Symbol("retry policy");

export interface PolicyOption {
  readonly [POLICY]?: Partial<RetryPolicy> | undefined;
}

/** The option for the requests of a loop, which repeats them by itself so that it sees each failure. */
export const ONE_ATTEMPT: PolicyOption = { [POLICY]: { attemptsMax: 1 } };

const TRANSIENT: ReadonlySet<Code> = new Set([
  Code.UNAVAILABLE,
  Code.DEADLINE_EXCEEDED,
  Code.RESOURCE_EXHAUSTED,
  Code.ABORTED,
]);

/** Whether an error may pass by itself. UNAUTHENTICATED has no reason when the token function has failed. */
export const isTransient = ({ code, reason }: SafefileError): boolean =>
  TRANSIENT.has(code) || (code === Code.UNAUTHENTICATED && reason === undefined);

/** The pause after so many failures in a row. */
export const backoffMsOf = (policy: RetryPolicy, failures: number, random = Math.random()): number =>
  Math.min(policy.backoffMsMax, policy.backoffMsMin * 2 ** Math.min(failures - 1, 64)) * (1 - random / 2);

/** The longest time over which the watches and loops of a lost replica spread their return. */
const SPREAD_MS_MAX = 1_000;

/**
 * The random time that a watch or loop adds to its pause. All those of a replica fail at the same moment, and would
 * arrive together at the next one. The reason UNAUTHENTICATED marks the routine end of a single watch.
 */
export function spreadMsOf(
  policy: RetryPolicy,
  error: SafefileError,
  failures: number,
  random = Math.random(),
): number {
  const isSpread = failures === 1 && error.code === Code.UNAVAILABLE && error.reason !== "UNAUTHENTICATED";
  return isSpread ? Math.min(SPREAD_MS_MAX, 10 * policy.backoffMsMin) * random : 0;
}

/**
 * The status codes that the service may return before it has looked up the request id. They say nothing about whether
 * an earlier attempt with that id has committed.
 */
const BEFORE_REQUEST_ID: ReadonlySet<Code> = new Set([
  Code.UNAVAILABLE,
  Code.UNAUTHENTICATED,
  Code.PERMISSION_DENIED,
  Code.RESOURCE_EXHAUSTED,
]);

/**
 * The retry state of one call.
 *
 * All attempts of a change carry the same request id, so retrying is idempotent. Once an attempt may have committed,
 * the outcome stays UNKNOWN until the service answers for that id. Otherwise a later connection failure would report
 * NOT_COMMITTED for a change that was made.
 */
export class Retry {
  #policy: RetryPolicy;
  #failedMs: number | undefined;
  #attempts = 1;
  #persistsUntilMs = 0;
  #unknown: SafefileError | undefined;
  #hasNewToken = false;
  #isEndless = false;
  /** How many failovers there had been when the last attempt began. */
  #failovers: number;
  /** How many calls were open on the first connection then. */
  #callsAhead: number;

  constructor(
    policy: RetryPolicy,
    private readonly token: Token | undefined,
    private readonly failover: Pick<Failover, "count" | "replicas" | "openCalls">,
    /** Ends a pause early. The next attempt then finds the client closed. */
    private readonly closing?: AbortSignal,
    private readonly random: () => number = Math.random,
  ) {
    this.#policy = policy;
    this.#failovers = failover.count;
    this.#callsAhead = failover.openCalls;
  }

  /** Returns after a pause when the call may be repeated. Otherwise throws the error to report to the caller. */
  async after(failure: unknown, signal: AbortSignal | undefined, deadlineMs = Number.POSITIVE_INFINITY): Promise<void> {
    const error = this.#settle(this.#explain(failure));
    if (this.#renewsToken(error, signal)) return;
    if (!(error instanceof SafefileError) || !this.#repeats(error)) throw error;
    throwIfCancelled(error, signal);
    // Skip the backoff if the client has just failed over to a replica that this call has not tried. Failed replicas
    // move to the end of the list, so each failover reaches a new one until all have been tried.
    const isUntried = this.failover.count > this.#failovers && this.#attempts < this.failover.replicas;
    const backoffMs = backoffMsOf(this.#policy, this.#attempts, this.random());
    const spreadMs = this.#isEndless ? spreadMsOf(this.#policy, error, this.#attempts, this.random()) : 0;
    const pauseMs = spreadMs + (isUntried ? 0 : Math.max(backoffMs, error.retryAfterMs ?? 0));
    const nowMs = performance.now();
    this.#failedMs ??= nowMs;
    const resumeMs = nowMs + pauseMs;
    const isSpent = this.#attempts >= this.#policy.attemptsMax || resumeMs - this.#failedMs > this.#policy.timeMsMax;
    if ((isSpent && nowMs >= this.#persistsUntilMs) || resumeMs >= deadlineMs) throw error;
    this.#attempts++;
    if (this.#isEndless) this.#hasNewToken = false;
    await pause(pauseMs, signal, this.closing);
    throwIfCancelled(error, signal);
    this.#failovers = this.failover.count;
    this.#callsAhead = this.failover.openCalls;
  }

  /**
   * Records a failure as `after` does, but neither pauses nor counts an attempt. Returns the error to report. Its
   * outcome is UNKNOWN if an earlier attempt may have committed.
   */
  note(failure: SafefileError): SafefileError {
    return this.#settle(failure);
  }

  /** The failure of an attempt that may have committed. Undefined when there was none. */
  get unsettled(): SafefileError | undefined {
    return this.#unknown;
  }

  /** Counts from the first attempt again, because the call made progress. */
  reset(): void {
    this.#attempts = 1;
    this.#failedMs = undefined;
    this.#hasNewToken = false;
  }

  /**
   * Removes the attempt limit, and with `isEndless` the time limit, so that an established watch survives a replica's
   * restart. A policy of one attempt still means no retries.
   */
  persist(isEndless: boolean): void {
    const { attemptsMax, timeMsMax } = this.#policy;
    if (attemptsMax <= 1) return;
    this.#isEndless = isEndless;
    this.#policy = { ...this.#policy, attemptsMax: Infinity, timeMsMax: isEndless ? Infinity : timeMsMax };
  }

  /** Suspends both limits until this `performance.now()`, except for a policy of one attempt. */
  persistUntil(endMs: number): void {
    if (this.#policy.attemptsMax > 1) this.#persistsUntilMs = endMs;
  }

  /** gRPC does not tell whether a call has waited for a stream, so the error names that as a possible cause. */
  #explain(failure: unknown): unknown {
    if (!(failure instanceof SafefileError) || this.#callsAhead < CALLS_MAX) return failure;
    if (failure.code !== Code.DEADLINE_EXCEEDED || failure.reason !== undefined) return failure;
    const message = `${failure.message} The call may never have started: the client had ${this.#callsAhead} others open on one connection, and a proxy may allow no more. Make fewer calls at once, or raise the proxy's limit on streams.`;
    return new SafefileError(failure.code, message, { ...failure, cause: failure.cause });
  }

  /** Whether to retry at once with a new token. That happens only once, and only if the service rejected the token. */
  #renewsToken(error: unknown, signal: AbortSignal | undefined): boolean {
    const isRefused = error instanceof SafefileError && error.code === Code.UNAUTHENTICATED;
    if (!isRefused || this.#hasNewToken || signal?.aborted) return false;
    this.#hasNewToken = this.token?.refuse() ?? false;
    return this.#hasNewToken;
  }

  #repeats(error: SafefileError): boolean {
    const isTokenLate = this.#hasNewToken && error.metadata.problem === "expired";
    return error.code === Code.UNAVAILABLE || (this.#isEndless && (isTransient(error) || isTokenLate));
  }

  /**
   * Returns `failure` with the outcome of the whole call, not just of this attempt. If an earlier attempt may have
   * committed, that outcome is UNKNOWN. But if the service looked up the request id before it failed, it would have
   * found such a commit, so its answer stands.
   */
  #settle<F>(failure: F): F | SafefileError {
    if (!(failure instanceof SafefileError)) return failure;
    const answered = failure.reason !== undefined && !BEFORE_REQUEST_ID.has(failure.code);
    if (failure.outcome === "UNKNOWN") this.#unknown = failure;
    else if (this.#unknown !== undefined && !answered) return failure.with({ outcome: "UNKNOWN" });
    return failure;
  }
}

/** A call that is cancelled between two attempts keeps the outcome of the attempts so far. */
function throwIfCancelled({ outcome, metadata }: SafefileError, signal: AbortSignal | undefined): void {
  if (signal?.aborted)
    throw new SafefileError(Code.CANCELLED, "The call was cancelled.", { outcome, metadata, cause: signal.reason });
}
