import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { type Any, anyUnpack, durationMs } from "@bufbuild/protobuf/wkt";
import { status as Code, type ServiceError, type StatusObject } from "@grpc/grpc-js";
import {
  BadRequestSchema,
  ErrorInfoSchema,
  PreconditionFailureSchema,
  QuotaFailureSchema,
  ResourceInfoSchema,
  RetryInfoSchema,
} from "./gen/google/rpc/error_details_pb.js";
import { type Status, StatusSchema } from "./gen/google/rpc/status_pb.js";
import type { ErrorReason } from "./gen/safefile/v1/errors_pb.js";

/** What became of the file after a failed change. */
export type OutcomeName = "NOT_COMMITTED" | "COMMITTED" | "UNKNOWN";

/** A reason from errors.proto without its prefix, for example "LOCK_FENCED". A newer server may send others. */
export type ReasonName = Exclude<keyof typeof ErrorReason, "UNSPECIFIED">;

export interface FieldViolation {
  readonly field: string;
  readonly description: string;
}

export interface ConditionViolation {
  readonly type: string;
  readonly subject: string;
  readonly description: string;
}

export interface QuotaViolation {
  readonly subject: string;
  readonly description: string;
}

export interface ResourceName {
  readonly type: string;
  readonly name: string;
}

/** What the details of an error say. */
export interface ErrorFacts {
  readonly reason?: string | undefined;
  readonly outcome?: OutcomeName | undefined;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly fieldViolations?: readonly FieldViolation[];
  readonly preconditionViolations?: readonly ConditionViolation[];
  readonly quotaViolations?: readonly QuotaViolation[];
  readonly retryAfterMs?: number | undefined;
  readonly resource?: ResourceName | undefined;
  readonly cause?: unknown;
}

const DETAILS_KEY = "grpc-status-details-bin";
const DOMAIN = "safefile";
/** The prefix that grpc-js adds to the error message when the client could not obtain a token for the call. */
const PLUGIN_FAILED = /^Getting metadata from plugin failed with error: /;
/**
 * The messages for a broken HTTP/2 stream. grpc-js reports them as INTERNAL, but this client treats them as UNAVAILABLE
 * and retries. They occur even in normal operation, if a call begins just as the server renews the connection.
 */
const STREAM_BROKE = /^(Received RST_STREAM with code [012]\b|Write error: )/;
/** How grpc-js reports the answer of a proxy that limits the size of requests. */
const TOO_LARGE = /HTTP status code 413\b/;
const TOO_LARGE_MESSAGE =
  "A proxy refused the request as too large (HTTP 413). Nothing was changed. Raise the proxy's limit; in nginx it is client_max_body_size.";
const OUTCOMES: readonly OutcomeName[] = ["NOT_COMMITTED", "COMMITTED", "UNKNOWN"];

/** A failed call: why it failed, and what became of the file. */
export class SafefileError extends Error {
  /** The gRPC status code. */
  readonly code: Code;
  /** The name of an ErrorReason without its prefix. Undefined when the error does not come from the service itself. */
  readonly reason: string | undefined;
  /**
   * What became of the file. Set for every failed change; may be undefined for a failed read. When it is UNKNOWN,
   * repeat the call with the same `requestId`: the answer is the outcome.
   */
  readonly outcome: OutcomeName | undefined;
  /** The stage that failed, for example "lock". Undefined when no stage ran. */
  readonly stage: string | undefined;
  /** The values in the message, as text, under the keys that errors.proto lists. */
  readonly metadata: Readonly<Record<string, string>>;
  readonly fieldViolations: readonly FieldViolation[];
  readonly preconditionViolations: readonly ConditionViolation[];
  readonly quotaViolations: readonly QuotaViolation[];
  /** How long to wait before a retry, when the server says so. */
  readonly retryAfterMs: number | undefined;
  /** What was not found, or was in the way. */
  readonly resource: ResourceName | undefined;

  constructor(code: Code, message: string, facts: ErrorFacts = {}) {
    super(message, { cause: facts.cause });
    this.name = "SafefileError";
    this.code = code;
    this.reason = facts.reason;
    this.outcome = facts.outcome;
    this.metadata = facts.metadata ?? {};
    this.stage = this.metadata.stage;
    this.fieldViolations = facts.fieldViolations ?? [];
    this.preconditionViolations = facts.preconditionViolations ?? [];
    this.quotaViolations = facts.quotaViolations ?? [];
    this.retryAfterMs = facts.retryAfterMs;
    this.resource = facts.resource;
  }

  /** The name of `code`, for example "ABORTED". */
  get status(): string {
    return Code[this.code] ?? `CODE_${this.code}`;
  }

  /** The id with which a failed change can be repeated safely. */
  get requestId(): string | undefined {
    return this.metadata.request_id;
  }

  /** A copy with another outcome or cause, or with more metadata. */
  with(facts: Pick<ErrorFacts, "outcome" | "metadata" | "cause">): SafefileError {
    return new SafefileError(this.code, this.message, {
      ...this,
      outcome: facts.outcome ?? this.outcome,
      metadata: { ...facts.metadata, ...this.metadata },
      cause: facts.cause ?? this.cause,
    });
  }

  /** Converts the error of a grpc-js call. */
  static fromCall(error: ServiceError): SafefileError {
    const [bytes] = error.metadata?.get(DETAILS_KEY) ?? [];
    const found = bytes instanceof Buffer ? decode(bytes) : undefined;
    if (!found && TOO_LARGE.test(error.details))
      return new SafefileError(Code.RESOURCE_EXHAUSTED, TOO_LARGE_MESSAGE, { outcome: "NOT_COMMITTED", cause: error });
    const said = error.details?.replace(PLUGIN_FAILED, "");
    const isBroken = !found && isUnavailable(error);
    return new SafefileError(isBroken ? Code.UNAVAILABLE : error.code, found?.message || said || error.message, {
      ...(found ? factsOf(found) : {}),
      cause: error,
    });
  }

  /** Converts an error that came inside a message, as in RestoreItem. */
  static fromStatus(status: Status): SafefileError {
    return new SafefileError(status.code, status.message, factsOf(status));
  }
}

/** Whether a call has ended as UNAVAILABLE, or by a broken stream. */
export const isUnavailable = ({ code, details }: Pick<StatusObject, "code" | "details">): boolean =>
  code === Code.UNAVAILABLE || (code === Code.INTERNAL && STREAM_BROKE.test(details));

/** Whether `error` is a SafefileError with this reason. */
export function isReason(error: unknown, reason: ReasonName): error is SafefileError {
  return error instanceof SafefileError && error.reason === reason;
}

/** Decodes a `google.rpc.Status`. Undefined if the bytes are invalid, as from a proxy or another service. */
function decode(bytes: Uint8Array): Status | undefined {
  try {
    return fromBinary(StatusSchema, bytes);
  } catch {
    return undefined;
  }
}

function factsOf({ details }: Status): ErrorFacts {
  const info = find(details, ErrorInfoSchema);
  const own = info?.domain === DOMAIN ? info : undefined;
  const retry = find(details, RetryInfoSchema)?.retryDelay;
  const resource = find(details, ResourceInfoSchema);
  return {
    reason: own?.reason,
    outcome: outcomeOf(own?.metadata.outcome),
    metadata: own?.metadata ?? {},
    fieldViolations: find(details, BadRequestSchema)?.fieldViolations ?? [],
    preconditionViolations: find(details, PreconditionFailureSchema)?.violations ?? [],
    quotaViolations: find(details, QuotaFailureSchema)?.violations ?? [],
    retryAfterMs: retry === undefined ? undefined : durationMs(retry),
    resource: resource && { type: resource.resourceType, name: resource.resourceName },
  };
}

/**
 * Finds the first error detail of a type. Returns undefined if the details cannot be decoded, so that the error is
 * still reported with its code and message.
 */
function find<D extends DescMessage>(details: readonly Any[], schema: D): MessageShape<D> | undefined {
  try {
    for (const any of details) {
      const detail = anyUnpack(any, schema);
      if (detail !== undefined) return detail;
    }
  } catch {
    return undefined;
  }
  return undefined;
}

function outcomeOf(name: string | undefined): OutcomeName | undefined {
  return OUTCOMES.find((outcome) => outcome === name);
}
