import type { Lease } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { LockEntry } from "./entry.js";
import type { HeldLease, LeaseRequest, Leases } from "./leases.js";
import { subtreeTarget, type Target } from "./target.js";

/**
 * A client lock that the caller holds while it asks for a lease. If `id` is set, the lease is taken under that lock, so
 * the lock does not block it. `id` is empty if the lock is only a precondition of the change, and gives no access to
 * its paths. In both cases, deadlock detection attributes the wait to `owner`.
 */
export interface OuterLock {
  readonly id: LockEntry["under"];
  readonly owner: LockEntry["owner"];
}

export interface TreeLeaseRequest {
  readonly waitMs: number;
  readonly priority: number;
  readonly traceId: string;
  readonly signal: AbortSignal;
  /** More trees, which the caller only reads. */
  readonly read?: readonly (FilePath | "")[];
  readonly isJob?: true;
  /** The client's lock under which the trees are changed. It does not block the lease, and must stay held. */
  readonly lock?: OuterLock | undefined;
}

/** A lease on whole trees for a caller that changes them by several operations. Disposing of it gives it back. */
export type TreeLease = Lease & Disposable;

/** Waits until no other caller changes or locks anything in `trees`. Throws like `Leases.acquire`. */
export const leaseTrees = async (
  leases: Leases,
  trees: readonly (FilePath | "")[],
  request: TreeLeaseRequest,
): Promise<TreeLease> => treeLeaseOf(await leases.acquire(leaseRequestOf(trees.map(subtreeTarget), request)));

export function leaseRequestOf(
  targets: readonly Target[],
  { waitMs, priority, traceId, signal, lock, read, isJob }: TreeLeaseRequest,
): LeaseRequest {
  const { party = "", name = "" } = lock?.owner ?? {};
  const owner = { party, name, operation: "", traceId, spanId: "", isClientLock: false, isJob, priority };
  const path = targets[0]?.path || "/";
  return { targets, read: read?.map(subtreeTarget), path, waitMs, signal, owner, under: lock?.id ?? "" };
}

export const treeLeaseOf = (held: HeldLease): TreeLease => ({
  lost: held.lost,
  assertHeld: () => held.assertHeld(),
  [Symbol.dispose]: () => held.release(),
});
