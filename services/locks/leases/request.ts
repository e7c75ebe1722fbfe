import type { LeaseId, OperationId } from "../../model/operation.js";
import type { LockEntry, Owner } from "./entry.js";
import type { LockRow } from "./server.js";
import type { Target } from "./target.js";

export interface LeaseRequest {
  readonly targets: readonly Target[];
  /**
   * Further targets that the caller only reads, such as the source of a copy. During a long wait the request leaves
   * their queues, so that it does not block their writers (`reading.ts`).
   */
  readonly read?: readonly Target[] | undefined;
  /** The path to show in error messages. */
  readonly path: string;
  readonly waitMs: number;
  /** The time from which `waitMs` counts, by the monotonic clock. The default is now. */
  readonly sinceMs?: number;
  /** The rank of an earlier request of the same caller, whose place in the queues this request takes. */
  readonly rank?: number;
  readonly signal: AbortSignal;
  readonly owner: Omit<Owner, "sinceMs" | "incarnation">;
  /**
   * An outer lease that the caller already holds on the targets, usually a client's lock. It does not block this
   * request.
   */
  readonly under?: LeaseId | "";
  /**
   * Whether the change will end quickly, because all its new content is already in memory. If the replica holds a lease
   * on an enclosing tree, such a change may run under that lease without asking the lock servers.
   */
  readonly isShortLived?: boolean;
  /**
   * Called when the request is first sent to the lock servers. The caller can send its own Redis commands here, so that
   * the two round trips overlap.
   */
  readonly onAsking?: (() => void) | undefined;
  /**
   * Called each time the lock servers report an entry that blocks the request. If it throws, the wait ends with that
   * error.
   */
  readonly onBlocked?: (blocker: LockRow) => void;
}

/**
 * A lease (an expiring lock) as its user sees it. Leases only make writers take turns. If one expires while its holder
 * still writes, the batons (per-path ownership records on the volume) prevent a lost update.
 */
export interface HeldLease {
  readonly id: LeaseId;
  readonly entry: LockEntry;
  /** The client locks in spite of which the lease was granted (`Owner.atLocks`). */
  readonly passedLocks?: readonly LockEntry[];
  /** Aborted with LOCK_LOST when the term ran out, by the monotonic clock, before it could be renewed. */
  readonly lost: AbortSignal;
  /** Throws LOCK_LOST when the term has run out, even if the timer that aborts `lost` is late. */
  assertHeld(): void;
  readonly waitedMs: number;
  /** Whether another holder or waiter was in the way. */
  readonly hasWaited: boolean;
  /** The holder or waiter in the way, as far as this replica saw it. */
  readonly waitedFor: Owner | undefined;
  /** Whether the replica had the lease already, so that no lock server was asked. */
  readonly isKept: boolean;
  /**
   * For a lease on a single path: the last operation committed under it. An operation sets this field when it commits.
   */
  lastOperation: OperationId | undefined;
  /** Releases the lease without waiting for the lock servers. */
  release(): void;
  /** Stops renewing the lease without releasing it, because a client renews its own lock. */
  leave(): Promise<void>;
}
