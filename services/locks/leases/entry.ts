import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Target } from "./target.js";

/** Who holds a lease or waits for one. It is kept in Redis and shown in listings, so it contains no secrets (I15). */
export interface Owner {
  /**
   * The id that groups the leases and requests of one caller, such as a client session. A party can hold one lease
   * while it waits for another, so it can deadlock. Empty for a standalone operation.
   */
  readonly party: string;
  readonly name: string;
  readonly incarnation: string;
  /** The id of the operation that asked for the lease. Empty for a client's lock. */
  readonly operation: string;
  readonly traceId: string;
  /** The span that holds or waits, for links between traces; 16 hex digits or empty. */
  readonly spanId: string;
  /** True for a lock of LockService. */
  readonly isClientLock: boolean;
  /** True for the lease of a restore or a tree job, which may last for hours. */
  readonly isJob?: true | undefined;
  /**
   * How a capture or the change of a tree (client-locks/passing-lease.ts) treats client locks. With "pass", neither a
   * held lock nor a request that waits for one blocks it. With "drain" they do, but the wait ends by itself, and so is
   * no deadlock.
   */
  readonly atLocks?: "pass" | "drain" | undefined;
  readonly priority: number;
  /**
   * When the request began to wait, in milliseconds since 1970 by the replica's clock. Of several parties in a deadlock
   * cycle, the youngest is aborted.
   */
  readonly sinceMs: number;
}

/** One request in a server's lock table. It holds all its targets or waits for all of them. */
export interface LockEntry {
  readonly id: LeaseId;
  readonly targets: readonly Target[];
  /**
   * The sort key in the wait queue; the lowest rank is served first. It is the request's arrival time in microseconds
   * by the lock servers' clock, minus a head start of `agingMs` for each point of priority. A rank never changes. So a
   * later request can overtake a waiter only if it arrives within that head start, and no waiter starves.
   */
  readonly rank: number;
  /**
   * The lease under which this request acts, usually a client's lock; empty for none. A request under a lease is not
   * blocked by that lease, and does not queue behind other waiters.
   */
  readonly under: LeaseId | "";
  readonly owner: Owner;
}

/**
 * Whether the two leases belong to the same replica, with one on a tree (or the whole volume) and the other on a single
 * path. These do not conflict, because the replica itself puts the changes of a path in order. The ids show the kind:
 * `<replica>.v<number>` and `<replica>.p<number>`.
 */
export function areCompatible(left: LeaseId, right: LeaseId): boolean {
  const dot = left.indexOf(".");
  const kinds = (left[dot + 1] ?? "") + (right[dot + 1] ?? "");
  return (kinds === "vp" || kinds === "pv") && dot > 0 && left.slice(0, dot + 1) === right.slice(0, dot + 1);
}

/** Whether `id` is a replica's lease on a single path, which the replica may keep for a moment after its last use. */
export const isPathLease = (id: string): boolean => id[id.indexOf(".") + 1] === "p";
/** Whether `id` is a replica's lease on a tree or on the whole volume. */
export const isKeptTreeLease = (id: string): boolean => id[id.indexOf(".") + 1] === "v";

export type LeaseState = "holding" | "waiting";

/**
 * Returns the path if the entry is of the simplest kind: an exclusive lock on exactly one path, with no party, not
 * under another lease, and passing no lock. Otherwise returns undefined.
 */
export function soloPath({ targets, under, owner }: Omit<LockEntry, "id" | "rank">): FilePath | undefined {
  const [only] = targets;
  if (!only || targets.length > 1 || under !== "" || owner.party !== "" || owner.atLocks) return undefined;
  return only.scope === "path" && only.mode === "exclusive" ? (only.path as FilePath) : undefined;
}
