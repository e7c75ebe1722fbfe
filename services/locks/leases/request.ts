import type { LeaseId, OperationId } from "../../model/operation.js";
import type { LockEntry, Owner } from "./entry.js";
import type { LockRow } from "./server.js";
import type { Target } from "./target.js";

export interface LeaseRequest {
  readonly targets: readonly Target[];
  /** More targets, which the caller only reads. A long wait holds up no change of these (`reading.ts`). */
  readonly read?: readonly Target[] | undefined;
  /** The path that errors name. */
  readonly path: string;
  readonly waitMs: number;
  /** When `waitMs` began, by the monotonic clock, if that was earlier. */
  readonly sinceMs?: number;
  readonly signal: AbortSignal;
  readonly owner: Omit<Owner, "sinceMs" | "incarnation">;
  /** The lease under which the request acts, mostly a client's lock. It covers the targets and does not block them. */
  readonly under?: LeaseId | "";
  /** Whether the change takes no longer than a flush. Then it may use a sublease of the replica's lease on a tree. */
  readonly isShortLived?: boolean;
  /**
   * Called when the lock servers are asked for the first time. Redis commands sent at that moment overlap with that
   * round trip.
   */
  readonly onAsking?: (() => void) | undefined;
  /** Called each time that the lock servers name an entry in the way. What it throws ends the wait. */
  readonly onBlocked?: (blocker: LockRow) => void;
}

/**
 * A lease as its user sees it. Leases give order and deadlines; safety never depends on them, only on batons (the
 * per-path ownership records on the volume).
 */
export interface HeldLease {
  readonly id: LeaseId;
  readonly entry: LockEntry;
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
  /** For a single path: the last operation that was committed under this lease. Each one sets it when it commits. */
  lastOperation: OperationId | undefined;
  /** Gives it back without waiting for the lock servers. */
  release(): void;
  /** Stops renewing the lease without releasing it, because a client renews its own lock. */
  leave(): Promise<void>;
}
