import { BALANCER_RETRY_MS, redisFailureIn, retryAfterMsOf } from "./redis.js";
import { SafeOperationError } from "./safe-operation-error.js";

/** How the refusal of a worker begins (model/build.ts). The operator can mend that cause, so the caller sees it. */
const OTHER_BUILD = "The program files of this replica were replaced";

/** The replica, its index, its volume or a restore cannot serve the call in its present state. */
export class RecoveryError extends SafeOperationError {}

export class IndexUnavailableError extends RecoveryError {
  constructor(cause?: unknown) {
    const failure = redisFailureIn(cause);
    const why = failure?.sentence ?? "The index in Redis is missing; it is being rebuilt from the volume.";
    super("INDEX_UNAVAILABLE", "UNAVAILABLE", `${why} Nothing was changed; try again.`, {
      ...(failure ? { metadata: { redis: failure.code } } : {}),
      retryAfterMs: retryAfterMsOf(failure),
      cause,
    });
  }
}

/** This replica cannot reach Redis, but another replica can. */
export class CutOffError extends RecoveryError {
  constructor() {
    super(
      "INDEX_UNAVAILABLE",
      "UNAVAILABLE",
      "This replica cannot reach Redis, but another one can. Nothing was changed; try again on another replica.",
      { metadata: { redis: "CLOSED" }, retryAfterMs: BALANCER_RETRY_MS },
    );
  }
}

/** This replica and a running peer do not use the same Redis servers. */
export class SplitRedisError extends RecoveryError {
  constructor() {
    super(
      "INDEX_UNAVAILABLE",
      "UNAVAILABLE",
      "This replica uses other Redis servers than its peers; `safefile incidents` says what to do. Nothing was changed; try again on another replica.",
      { retryAfterMs: BALANCER_RETRY_MS },
    );
  }
}

export class OverloadedError extends RecoveryError {
  /** `whose` is a sentence about who is using the quota. `setting` names the setting that raises the limit. */
  constructor(details: {
    what: string;
    limit: number;
    whose?: string;
    setting?: string;
    isOnVolume?: true | undefined;
  }) {
    const { what, limit, whose, setting, isOnVolume } = details;
    const raise = setting ? `, or ask an administrator to raise ${setting}` : "";
    super(
      "LIMIT_EXCEEDED",
      "RESOURCE_EXHAUSTED",
      `This ${isOnVolume ? "volume" : "replica"} has reached its limit of ${limit} ${what}. ${whose ? `${whose} ` : ""}Nothing was changed; try again shortly${raise}.`,
      { metadata: { what, limit }, retryAfterMs: 200 },
    );
  }
}

export class DrainingError extends RecoveryError {
  constructor(cause?: unknown) {
    super(
      "REPLICA_DRAINING",
      "UNAVAILABLE",
      "This replica is shutting down. Nothing was changed; try again on another replica.",
      {
        retryAfterMs: 100,
        cause,
      },
    );
  }
}

/** The change may have committed: the volume did not answer, or another replica declared this one dead (I5). */
export class OutcomeUnknownError extends RecoveryError {
  /**
   * `isRepeatable` says that the caller gave each change a request_id, so that repeating the call cannot apply a change
   * twice. Only then is the status UNAVAILABLE, which proxies and gRPC libraries may retry automatically.
   */
  constructor(
    details: { path: string; operationId: string; requestId?: string },
    cause?: unknown,
    isRepeatable = false,
  ) {
    super(
      "OUTCOME_UNKNOWN",
      isRepeatable ? "UNAVAILABLE" : "UNKNOWN",
      `It is not known yet whether ${details.path || "every file of this call"} was changed. Repeat the call with the same request_id: it returns the outcome and never makes the change twice.`,
      {
        metadata: {
          path: details.path,
          operation_id: details.operationId,
          ...(details.requestId ? { request_id: details.requestId } : {}),
        },
        outcome: "UNKNOWN",
        retryAfterMs: 1000,
        cause,
      },
    );
  }
}

/** A fault of the service itself, such as a failed assertion. Bad input and a failing volume have their own errors. */
export class InternalError extends RecoveryError {
  constructor(cause: unknown, outcome: "NOT_COMMITTED" | "UNKNOWN" = "UNKNOWN") {
    const file =
      outcome === "UNKNOWN"
        ? "It is not known whether the file was changed: repeat the call with the same request_id to learn it."
        : "Nothing was changed.";
    super(
      "INTERNAL",
      "INTERNAL",
      cause instanceof Error && cause.message.startsWith(OTHER_BUILD)
        ? `${cause.message} ${file}`
        : `Safefile failed by a fault of its own. ${file} Please report the trace_id; the replica's log has the cause.`,
      {
        cause,
        outcome,
      },
    );
  }
}

/**
 * The caller cancelled the call or its deadline passed. This error aborts the work in progress. The caller has gone, so
 * only the report, the metrics and the audit trail show it.
 */
export class CallEndedError extends RecoveryError {
  /** `isTooSlow` says that the caller was waiting for the replica, which makes the call a failure of the service. */
  constructor(readonly isTooSlow = false) {
    super(
      isTooSlow ? "TOO_SLOW" : "CANCELLED",
      isTooSlow ? "DEADLINE_EXCEEDED" : "CANCELLED",
      isTooSlow
        ? "The replica was too slow: the caller gave up before the answer. Nothing was changed; `safefile report` names the callers with the most work."
        : "The call was cancelled before it was done. Nothing was changed.",
    );
  }
}
