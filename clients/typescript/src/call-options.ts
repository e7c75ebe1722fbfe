import { create } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import {
  type MutationOptions,
  MutationOptionsSchema,
  type Precondition,
  PreconditionSchema,
} from "./gen/safefile/v1/common_pb.js";
import { checkDryRun, guard } from "./refusal.js";
import { newRequestId } from "./request-id.js";

/** Options of every call. */
export interface CallOptions {
  /** The volume. Default: the client's own. */
  readonly volume?: string;
  /**
   * How long the call may take, retries included. For an upload or import: how long the answer may take after the last
   * byte, plus 1 s for each MB. Downloads have no deadline, only `idleMs`.
   */
  readonly deadlineMs?: number;
  /** Cancels the call. A change that was cancelled may have the outcome UNKNOWN. */
  readonly signal?: AbortSignal;
}

/**
 * What must be true of a path, or else the call fails with PRECONDITION_FAILED. When both are given, both must hold.
 */
export interface Condition {
  /** The file has exactly this etag. */
  readonly etag?: string;
  /**
   * The file is at exactly this revision. 0 requires that the path does not exist, and fails with ALREADY_EXISTS if it
   * does.
   */
  readonly ifRevision?: number | bigint;
}

/** Options of every change. */
export interface ChangeOptions extends CallOptions, Condition {
  /** The idempotency key: the service applies a change once for each id, so retries are safe. Default: a new UUID. */
  readonly requestId?: string;
  /** Check everything and change nothing. */
  readonly validateOnly?: boolean;
  /** How long to wait while another operation holds the path. 0 does not wait. Default: the server's own. */
  readonly lockWaitMs?: number;
  /** The order among waiting operations: -100 to 100, higher first. */
  readonly priority?: number;
  /**
   * The client lock under which the change is made. The change fails with LOCK_LOST if the lock has ended. Default: the
   * lock of the enclosing `locks.withLock`.
   */
  readonly lockId?: string;
  /** Further locks that must still be held, besides the enclosing ones. The change does not pass them. */
  readonly fencingLockIds?: readonly string[];
  /** Stored with the revision, and readable by everyone who reads it: put no secrets here. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The bits that new files, directories and missing parents without a `mode` do not get. Default: the client's. */
  readonly umask?: number | undefined;
  /**
   * Takes each `mode` as that of a source that is copied: an existing file keeps its permissions, and a new one
   * obeys the umask or a default ACL.
   */
  readonly keepRights?: boolean | undefined;
}

/**
 * Converts the options to their protobuf message. The request id is chosen here, so all attempts of a call share it.
 */
export function mutationOptions(options: ChangeOptions, umask = 0): MutationOptions {
  checkDryRun(options, "validateOnly");
  return create(MutationOptionsSchema, {
    requestId: guard("request_id", options.requestId) ?? newRequestId(),
    validateOnly: options.validateOnly ?? false,
    priority: options.priority ?? 0,
    labels: { ...options.labels },
    umask: options.umask ?? umask,
    keepRights: options.keepRights ?? false,
    lockId: guard("lock_id", options.lockId) ?? "",
    fencingLockIds: [...(options.fencingLockIds ?? [])],
    ...(options.lockWaitMs === undefined ? {} : { lockWait: durationFromMs(options.lockWaitMs) }),
    ...conditionOf("precondition", options),
  });
}

/** The condition as a field called `name`, or no field when there is no condition. */
export function conditionOf<N extends string>(name: N, { etag, ifRevision }: Condition): { [K in N]?: Precondition } {
  if (etag === undefined && ifRevision === undefined) return {};
  const found = create(PreconditionSchema, {
    etag: guard("etag", etag) ?? "",
    ...(ifRevision === undefined ? {} : { ifRevision: BigInt(ifRevision) }),
  });
  return { [name]: found } as { [K in N]?: Precondition };
}
