import { treesAbove } from "../../model/path.js";
import { firstIndex } from "../../model/search.js";
import { areCompatible, type LockEntry } from "../leases/entry.js";
import type { LockRow } from "../leases/server.js";
import { conflict, type Target } from "../leases/target.js";

/** An entry that keeps a waiting one from one of its targets. */
export interface Blocking {
  readonly entry: LockEntry;
  readonly isHeld: boolean;
  /** The target of the waiting entry. */
  readonly target: Target;
}

interface QueuedTarget {
  readonly entry: LockEntry;
  readonly target: Target;
}

interface Queue {
  readonly holders: QueuedTarget[];
  /** In the order in which the lock servers will grant them. */
  readonly waiters: QueuedTarget[];
}

const goesBefore = (left: LockEntry, right: LockEntry): boolean =>
  left.rank < right.rank || (left.rank === right.rank && left.id < right.id);

/** Finds the entries that block a waiting one. They are kept by path, so entries on unrelated paths cost nothing. */
export class Blockers {
  private readonly queues = new Map<string, Queue>();
  /** Sorted, so that the paths below a directory stand together. */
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
   * Yields the holders and waiters that block `entry`, by the same rule as the lock servers: conflicting holders, and
   * conflicting waiters with a lower rank. `nearest` omits the waiters ahead of the closest exclusive one, since the
   * wait graph reaches them through that one.
   */
  *of(entry: LockEntry, which: "nearest" | "all"): Generator<Blocking> {
    for (const target of entry.targets)
      for (const queue of this.near(target)) {
        for (const { entry: other, target: theirs } of queue.holders)
          if (isInTheWay(other, entry) && conflict(theirs, target)) yield { entry: other, isHeld: true, target };
        // An entry that acts under another lease does not queue behind waiters.
        if (entry.under === "") yield* ahead(queue.waiters, entry, target, which);
      }
  }

  /** The queues of its path, of directories over it and, for a subtree, of what is below it. */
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
 * Whether a holder can block `entry` at all: not if it is the lease under which `entry` acts, nor if the two are
 * compatible.
 */
export const isInTheWay = ({ id }: LockEntry, entry: LockEntry): boolean =>
  id !== entry.id && id !== entry.under && !areCompatible(id, entry.id);

function* ahead(waiters: readonly QueuedTarget[], entry: LockEntry, target: Target, which: "nearest" | "all") {
  const position = firstIndex(waiters.length, (at) => !goesBefore(waiters[at]!.entry, entry));
  for (let at = position - 1; at >= 0; at--) {
    const { entry: other, target: theirs } = waiters[at] as QueuedTarget;
    if (!conflict(theirs, target)) continue;
    yield { entry: other, isHeld: false, target };
    // All waiters ahead of this one block it, too.
    if (which === "nearest" && theirs.mode === "exclusive" && other.under === "") return;
  }
}
