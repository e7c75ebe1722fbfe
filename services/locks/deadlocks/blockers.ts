import { treesAbove } from "../../model/paths/path.js";
import { firstIndex } from "../../model/search.js";
import { areCompatible, type LockEntry } from "../leases/entry.js";
import type { LockRow } from "../leases/server.js";
import { conflict, type Target } from "../leases/target.js";

/** A lock table entry (a holder, or an earlier waiter) that blocks a waiting request. */
export interface Blocking {
  readonly entry: LockEntry;
  readonly isHeld: boolean;
  /** The path or subtree of the waiting request that is blocked. */
  readonly target: Target;
}

interface QueuedTarget {
  readonly entry: LockEntry;
  readonly target: Target;
}

interface Queue {
  readonly holders: QueuedTarget[];
  /** The requests that wait for this path, in the order in which they will be granted: lowest `rank` first. */
  readonly waiters: QueuedTarget[];
}

const goesBefore = (left: LockEntry, right: LockEntry): boolean =>
  left.rank < right.rank || (left.rank === right.rank && left.id < right.id);

/** Finds the entries that block a waiting request. Entries are indexed by path, so unrelated paths are not searched. */
export class Blockers {
  private readonly queues = new Map<string, Queue>();
  /** The keys of `queues`, sorted so that all paths below a directory are adjacent. */
  private readonly paths: string[];

  constructor(lines: readonly LockRow[]) {
    for (const { entry, state } of lines)
      for (const target of entry.targets) {
        const queue = this.queues.get(target.path) ?? { holders: [], waiters: [] };
        this.queues.set(target.path, queue);
        (state === "holding" ? queue.holders : queue.waiters).push({ entry, target });
      }
    for (const { waiters } of this.queues.values())
      waiters.sort((left, right) => (goesBefore(left.entry, right.entry) ? -1 : 1));
    this.paths = [...this.queues.keys()].sort();
  }

  /**
   * Yields what blocks `entry`, by the same rule as the lock servers: conflicting holders, and conflicting waiters
   * ahead of it in the queue. With "nearest", the search of a queue stops at the closest exclusive waiter. That waiter
   * itself waits for those further ahead, so the wait graph still reaches them.
   */
  *of(entry: LockEntry, which: "nearest" | "all"): Generator<Blocking> {
    for (const target of entry.targets)
      for (const queue of this.near(target)) {
        for (const { entry: other, target: theirs } of queue.holders)
          if (isInTheWay(other, entry) && conflict(theirs, target)) yield { entry: other, isHeld: true, target };
        // `under` names an outer lease that the caller already holds, such as a client's lock. Such a request skips the
        // queue, because the waiters may be waiting for that very lease.
        if (entry.under === "") yield* this.ahead(queue.waiters, entry, target, which);
      }
  }

  private *ahead(waiters: readonly QueuedTarget[], entry: LockEntry, target: Target, which: "nearest" | "all") {
    const position = firstIndex(waiters.length, (at) => !goesBefore(waiters[at]!.entry, entry));
    for (let at = position - 1; at >= 0; at--) {
      const { entry: other, target: theirs } = waiters[at] as QueuedTarget;
      if (!conflict(theirs, target) || (entry.owner.atLocks && this.waitsForClientLock(other))) continue;
      yield { entry: other, isHeld: false, target };
      // Stop here: `other` is exclusive, so it has its own edges to the waiters further ahead.
      if (which === "nearest" && theirs.mode === "exclusive" && other.under === "" && !other.owner.atLocks) return;
    }
  }

  private waitsForClientLock(entry: LockEntry): boolean {
    for (const target of entry.targets)
      for (const { holders } of this.near(target))
        for (const { entry: other, target: theirs } of holders)
          if (other.owner.isClientLock && isInTheWay(other, entry) && conflict(theirs, target)) return true;
    return false;
  }

  /**
   * The queues that can conflict with a target: those of its path, its ancestors and, for a subtree, its descendants.
   */
  private *near({ path, scope }: Target): Generator<Queue> {
    for (const over of [path, ...treesAbove(path)]) {
      const queue = this.queues.get(over);
      if (queue) yield queue;
    }
    if (scope === "path") return;
    const below = path === "" ? "" : `${path}/`;
    for (let at = this.first(below); at < this.paths.length; at++) {
      const other = this.paths[at] as string;
      if (!other.startsWith(below)) return;
      if (other !== path) yield this.queues.get(other) as Queue;
    }
  }

  /** The index of the first path that does not sort before `from`. */
  private first(from: string): number {
    return firstIndex(this.paths.length, (at) => this.paths[at]! >= from);
  }
}

/**
 * Whether a holder can block `entry`, regardless of paths. An entry is not blocked by itself, or by the outer lease
 * that its caller holds (`under`). Nor do a replica's lease on a tree and its leases on single paths block each other,
 * because the replica orders its own changes locally. For client locks, see `Owner.atLocks`.
 */
export const isInTheWay = ({ id, owner }: LockEntry, entry: LockEntry): boolean =>
  id !== entry.id && id !== entry.under && !areCompatible(id, entry.id) && !(owner.isClientLock && entry.owner.atLocks);
