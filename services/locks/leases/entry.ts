import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { Target } from "./target.js";

/** Who holds a lease or waits for one. It is kept in Redis and shown in listings, so it contains no secrets (I15). */
export interface Owner {
  /**
   * Groups entries that belong to one caller, as those of a client session: what one of them holds stays held while
   * another waits. Only such a party can be in a deadlock cycle. Empty for an operation that locks for itself.
   */
  readonly party: string;
  readonly name: string;
  readonly incarnation: string;
  /** Empty for a client's lock. */
  readonly operation: string;
  readonly traceId: string;
  /** The span that holds or waits, for links between traces; 16 hex digits or empty. */
  readonly spanId: string;
  /** True for a lock of LockService. */
  readonly isClientLock: boolean;
  /** True for the lease of a restore or a tree job, which may last for hours. */
  readonly isJob?: true | undefined;
  readonly priority: number;
  /**
   * When it began to wait, in milliseconds since 1970 by the replica's clock. Of several parties in a deadlock cycle,
   * the youngest is aborted.
   */
  readonly sinceMs: number;
}

/** One request in a server's lock table. It holds all its targets or waits for all of them. */
export interface LockEntry {
  readonly id: LeaseId;
  readonly targets: readonly Target[];
  /**
   * The position in the queue: the waiter with the lowest rank is first. The rank is the request's arrival by the lock
   * servers' clock, in microseconds, less `agingMs` for each point of priority. It never changes during a wait, and
   * only requests that arrive soon after a waiter can overtake it, so no waiter starves.
   */
  readonly rank: number;
  /**
   * The lease under which this request acts, mostly a client's lock. That lease does not block it, and it does not
   * queue behind other waiters.
   */
  readonly under: LeaseId | "";
  readonly owner: Owner;
}

/**
 * Whether one is a replica's lease on a tree (or the whole volume) and the other the same replica's lease on a single
 * path. These do not conflict, because the replica itself puts the changes of a path in order. The ids show the kind:
 * `<replica>.v<number>` and `<replica>.p<number>`.
 */
export function areCompatible(left: LeaseId, right: LeaseId): boolean {
  const dot = left.indexOf(".");
  const kinds = (left[dot + 1] ?? "") + (right[dot + 1] ?? "");
  return (kinds === "vp" || kinds === "pv") && dot > 0 && left.slice(0, dot + 1) === right.slice(0, dot + 1);
}

/** Whether it is a replica's lease on a single path, which the replica may keep for a moment after its last use. */
export const isPathLease = (id: string): boolean => id[id.indexOf(".") + 1] === "p";
/** Whether `id` is a replica's lease on a tree or on the whole volume. */
export const isKeptTreeLease = (id: string): boolean => id[id.indexOf(".") + 1] === "v";

export type LeaseState = "holding" | "waiting";

/** The path of an entry that locks one path alone, exclusively, and belongs to no party and no client's lock. */
export function soloPath({ targets, under, owner }: Omit<LockEntry, "id" | "rank">): FilePath | undefined {
  const [only] = targets;
  if (!only || targets.length > 1 || under !== "" || owner.party !== "") return undefined;
  return only.scope === "path" && only.mode === "exclusive" ? (only.path as FilePath) : undefined;
}
