import type { OperationId } from "../../model/operation.js";
import type { LockEntry, Owner } from "./entry.js";

/**
 * A lease on one path, which this replica's operations use in turn: a grant of the lock servers, or a sublease of a
 * lease on a tree.
 */
export interface PathLease {
  readonly entry: LockEntry;
  readonly lost: AbortSignal;
  /** How long it may still be relied on. */
  readonly remainingMs: number;
  /** The last change of the path that was committed under it. */
  lastOperation: OperationId | undefined;
  /** The owner of the operation that uses it, or used it last. */
  user: Owner | undefined;
  /** Whether to keep it, unused, for the next operation. */
  readonly mayBeKept: boolean;
  /** Whether small changes here still go before all requests at other replicas. */
  readonly isInTurn?: boolean;
  /** Whether `waiter` goes before all requests at other replicas. */
  mayPassTo(waiter: { readonly entry: LockEntry; readonly isShortLived: boolean }): boolean;
  release(): Promise<boolean>;
  leave(): Promise<void>;
}
