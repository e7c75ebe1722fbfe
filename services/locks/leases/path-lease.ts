import type { OperationId } from "../../model/operation.js";
import type { LockEntry, Owner } from "./entry.js";

/**
 * A lease on one path, which this replica's operations use in turn. Either the lock servers granted it, or the replica
 * derived it from its lease on a whole tree.
 */
export interface PathLease {
  readonly entry: LockEntry;
  readonly lost: AbortSignal;
  /** How long the lease may still be relied on. */
  readonly remainingMs: number;
  /** The last change of the path that was committed under this lease. */
  lastOperation: OperationId | undefined;
  /** The owner of the operation that is using the lease, or used it last. */
  user: Owner | undefined;
  /** Whether the replica may keep the lease while it is idle, for the next operation. */
  readonly mayBeKept: boolean;
  /**
   * True for a short time after the grant. During that time, this replica's small changes may reuse the lease even
   * though older requests wait at other replicas.
   */
  readonly isInTurn?: boolean;
  /** Whether the lease may be handed directly to the local `waiter`, ahead of any requests at other replicas. */
  mayPassTo(waiter: { readonly entry: LockEntry; readonly isShortLived: boolean }): boolean;
  release(): Promise<boolean>;
  leave(): Promise<void>;
}
