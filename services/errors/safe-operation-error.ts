/** Whether the change committed. NOT_COMMITTED is final; after UNKNOWN, a repeated call returns the outcome (I5). */
export type Outcome = "COMMITTED" | "NOT_COMMITTED" | "UNKNOWN";

/** gRPC's status names. `api/` maps them to their numbers. */
export type StatusName =
  | "INVALID_ARGUMENT"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  | "PERMISSION_DENIED"
  | "UNAUTHENTICATED"
  | "RESOURCE_EXHAUSTED"
  | "FAILED_PRECONDITION"
  | "ABORTED"
  | "OUT_OF_RANGE"
  | "UNIMPLEMENTED"
  | "INTERNAL"
  | "UNAVAILABLE"
  | "DATA_LOSS"
  | "DEADLINE_EXCEEDED"
  | "CANCELLED"
  | "UNKNOWN";

/** What an error carries besides its message; `api/` turns it into the details of google.rpc.Status. */
export interface Facts {
  /** Every value that the message mentions, so that programs need not parse the message. */
  readonly metadata?: Readonly<Record<string, string | number | bigint>>;
  readonly outcome?: Outcome;
  /** The request's fields at fault, for BadRequest. */
  readonly fields?: readonly { readonly field: string; readonly description: string }[];
  /** The conditions that did not hold, for PreconditionFailure. */
  readonly conditions?: readonly { readonly type: string; readonly subject: string; readonly description: string }[];
  /** When to try again, for RetryInfo. */
  readonly retryAfterMs?: number;
  /** What is missing or exists already, for ResourceInfo. */
  readonly resource?: { readonly type: string; readonly name: string };
  /** The underlying error. It is never sent to callers, because it may hold secrets (I15). */
  readonly cause?: unknown;
}

/** The base class of all errors that callers see. Its message says what happened to the file and what to do next. */
export class SafeOperationError extends Error {
  readonly metadata: Readonly<Record<string, string>>;
  readonly outcome: Outcome;
  /** The stage of the write pipeline that failed, such as "lock" or "commit". The pipeline sets it. */
  stage: string | undefined;

  constructor(
    /** The name of an ErrorReason in proto/safefile/v1/errors.proto; never changes. */
    readonly reason: string,
    readonly status: StatusName,
    sentence: string,
    readonly facts: Facts = {},
  ) {
    super(sentence, { cause: facts.cause });
    this.name = new.target.name;
    this.outcome = facts.outcome ?? "NOT_COMMITTED";
    const metadata = Object.entries(facts.metadata ?? {}).map(([key, value]) => [key, String(value)] as const);
    this.metadata = Object.fromEntries(metadata);
  }
}
