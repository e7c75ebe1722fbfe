import type { FilePath } from "../../model/paths/path.js";
import type { LockEntry } from "./entry.js";
import type { PathLease } from "./path-lease.js";
import { SharedPaths } from "./shared-paths.js";
import { conflict, pathTarget } from "./target.js";
import type { Waiter } from "./waiter.js";

/**
 * The state of one path: this replica's waiting operations, and its lease on the path, if any. Waiters are sorted by
 * rank, which is their arrival time adjusted for priority.
 */
interface PathQueue {
  readonly waiters: Waiter[];
  held: PathLease | undefined;
  /** Whether the path is contended: several operations have waited for it at the same time. */
  isBusy?: boolean;
  lingering?: NodeJS.Timeout | undefined;
}

/**
 * How long this replica keeps the lease of a contended path after its local queue has emptied, although another replica
 * wants the lease. Queued changes commit as a group, so their callers are answered together, and send their next
 * changes within this time. Without the delay, the lease would move between replicas after every group, which costs two
 * replicas a third of their throughput.
 */
const LINGER_MS = 5;

/**
 * Idle leases are released after `keepMs`. This is the fraction of `keepMs` by which a release may be late, so that one
 * timer can release many leases together.
 */
const LATE_PART = 1 / 8;

/**
 * Passes the lease of a path from one operation of this replica to the next without asking the lock servers. For the
 * replica, a path is in one of these states:
 *
 * - free: the first waiter asks the lock servers (`mayAsk`), and `leave` notes the lease that it got.
 * - used: other operations wait. `pass` hands the lease to the next one, unless another replica's request comes first.
 * - idle: no operation here wants the lease. It is kept for `keepMs`, then given back; `want` gives it back at once.
 *   If another replica wants it already, it is kept only if contended and recently granted, for `LINGER_MS`.
 *   The lease of a shared path goes back with this replica's next request, or else after `LINGER_MS`.
 */
export class PathQueues {
  private readonly queues = new Map<FilePath, PathQueue>();
  /** Paths with an idle lease, and until when each is kept. Insertion order is the order of expiry. */
  private readonly idle = new Map<FilePath, number>();
  readonly shared: SharedPaths;
  /** The shared paths among the idle ones. */
  private readonly leaving = new Set<FilePath>();
  private sweeping: NodeJS.Timeout | undefined;

  constructor(
    private readonly keepMs: number,
    private readonly keptMax: number,
    private readonly giveBack: (held: PathLease) => void,
  ) {
    this.shared = new SharedPaths(keepMs);
  }

  /**
   * Puts `waiter` into the queue by its rank. Once woken, it uses the lease it was handed, or asks the lock servers.
   */
  join(path: FilePath, waiter: Waiter): void {
    const queue = this.queues.get(path) ?? { waiters: [], held: undefined };
    this.queues.set(path, queue);
    queue.isBusy ||= queue.waiters.length > 0;
    const at = queue.waiters.findIndex((other) => waiter.entry.rank < other.entry.rank);
    queue.waiters.splice(at === -1 ? queue.waiters.length : at, 0, waiter);
    if (!queue.held || !this.idle.has(path)) return;
    // Check the idle lease before reusing it. If the process was paused, it may have expired before its timer fired.
    if (queue.lingering ? queue.held.mayPassTo(waiter) : queue.held.remainingMs > 0) this.move(path, queue, queue.held);
    else this.drop(path, queue);
  }

  /** Whether `waiter` may ask the lock servers: it is first in the queue, and no operation here holds the path. */
  mayAsk(path: FilePath, waiter: Waiter): boolean {
    const queue = this.queues.get(path);
    return queue !== undefined && queue.held === undefined && queue.waiters[0] === waiter;
  }

  /**
   * Whether another local waiter has a request for `path` queued at the lock servers. If so, `waiter` must not take the
   * shortcut of using this replica's lease on an enclosing tree. That lease does not block the queued request, so the
   * servers could grant it, and both waiters would hold the path.
   */
  isAskedFor(path: FilePath, waiter: Waiter): boolean {
    return this.queues.get(path)?.waiters.some((other) => other !== waiter && other.hasAsked) ?? false;
  }

  /** The first `count` waiters for `path`, by rank. */
  first(path: FilePath, count: number): Waiter[] {
    return this.queues.get(path)?.waiters.slice(0, count) ?? [];
  }

  /** Takes `waiter` out of the queue. `held` is the lease that it got, if it got one. */
  leave(path: FilePath, waiter: Waiter, held: PathLease | undefined): void {
    const queue = this.queues.get(path);
    if (!queue) return;
    const at = queue.waiters.indexOf(waiter);
    if (at !== -1) queue.waiters.splice(at, 1);
    if (held) queue.held = held;
    else if (at === 0) this.move(path, queue);
  }

  /** Called when an operation is done with `held`: hands it on, keeps it or gives it back. */
  pass(path: FilePath, held: PathLease): void {
    const queue = this.queues.get(path);
    if (queue?.held !== held) {
      this.giveBack(held);
      return;
    }
    const [next] = queue.waiters;
    const lingers = !held.mayBeKept && queue.isBusy && held.isInTurn;
    const stays = next ? held.mayPassTo(next) : (held.mayBeKept || lingers) && this.idle.size < this.keptMax;
    if (!stays || this.keepMs === 0) {
      queue.held = undefined;
      this.giveBack(held);
    } else if (!next) {
      this.idle.set(path, performance.now() + this.keepMs);
      if (!lingers && this.shared.has(path)) this.leaving.add(path);
      if (lingers || this.leaving.has(path))
        queue.lingering = setTimeout(() => this.drop(path, queue), LINGER_MS).unref();
      else this.sweepIn(this.keepMs);
    }
    this.move(path, queue, held);
  }

  /** Wakes the first waiter if it can go on. `free` is a lease that is not in use. */
  private move(path: FilePath, queue: PathQueue, free?: PathLease): void {
    const [first] = queue.waiters;
    if (first && free && queue.held === free) {
      this.endIdle(path, queue);
      queue.waiters.shift();
      first.handed = free;
    }
    if (first && (first.handed || !queue.held)) first.wake();
    if (queue.waiters.length === 0 && !queue.held) this.queues.delete(path);
  }

  private sweepIn(ms: number): void {
    this.sweeping ??= setTimeout(() => this.sweep(), ms + this.keepMs * LATE_PART).unref();
  }

  /** Gives back the idle leases whose time is over. */
  private sweep(): void {
    this.sweeping = undefined;
    const nowMs = performance.now();
    for (const [path, untilMs] of this.idle) {
      if (untilMs > nowMs) {
        this.sweepIn(untilMs - nowMs);
        return;
      }
      this.drop(path, this.queues.get(path) as PathQueue);
    }
  }

  /** Stops treating the path's lease as idle. Returns whether it was idle. */
  private endIdle(path: FilePath, queue: PathQueue): boolean {
    clearTimeout(queue.lingering);
    queue.lingering = undefined;
    this.leaving.delete(path);
    return this.idle.delete(path);
  }

  /** Gives back the lease of a path if it is idle. */
  private drop(path: FilePath, queue: PathQueue): void {
    const { held } = queue;
    if (!held || !this.endIdle(path, queue)) return;
    queue.held = undefined;
    this.giveBack(held);
    this.move(path, queue);
  }

  /**
   * Forgets a lease whose term ran out. Other replicas may have the path by this time, so waiters here ask the lock
   * servers instead of waiting for the old lease's user.
   */
  lose(path: FilePath, held: PathLease): void {
    const queue = this.queues.get(path);
    if (queue?.held !== held) return;
    if (this.idle.has(path)) this.drop(path, queue);
    else {
      queue.held = undefined;
      this.move(path, queue);
    }
  }

  /** Gives back an idle lease because another replica waits for the path. */
  want(path: FilePath): void {
    const queue = this.queues.get(path);
    if (queue) this.drop(path, queue);
  }

  /** Gives back the idle leases that `entry` conflicts with, and those of shared paths, in one write with it. */
  yieldTo(entry: LockEntry): void {
    if (this.idle.size === 0) return;
    for (const path of this.leaving) this.want(path);
    for (const target of entry.targets) {
      if (target.scope === "path") this.want(target.path as FilePath);
      else for (const [path, queue] of [...this.queues]) if (conflict(pathTarget(path), target)) this.drop(path, queue);
    }
  }

  clear(): void {
    for (const [path, queue] of [...this.queues]) this.drop(path, queue);
  }
}
