import { waitFor } from "../../model/waiting.js";
import type { LockEntry } from "./entry.js";
import type { PathLease } from "./path-lease.js";
import type { LockRow, LockServer } from "./server.js";

/** How long to wait for the other servers after the first one said that the request may be first. */
const OTHERS_MS = 3;

/** A request that waits, as the deadlock detection sees it. */
export interface WaitingRequest {
  readonly entry: LockEntry;
  readonly waitedMs: number;
  /** Whether some party may hold leases while it waits for others: without one there is no deadlock cycle. */
  readonly mayDeadlock: boolean;
  /** Ends the wait with `error`. */
  fail(error: Error): void;
}

/** A request of this replica that waits for its lease: what wakes it, and what it has learned meanwhile. */
export class Waiter {
  private endSleep: (() => void) | undefined;
  private isWoken = false;
  private said = new Set<LockServer>();
  private others: NodeJS.Timeout | undefined;
  /** A lease that another operation of this replica passed on. */
  handed: PathLease | undefined;
  /** The lowest rank among waiters at other replicas whose `want` message arrived before this request's own grant. */
  wantedRank = Number.POSITIVE_INFINITY;
  /** Whether the lock servers have the request in their queues. */
  hasAsked = false;
  /** The error with which `fail` ended the wait. */
  failure: Error | undefined;
  /** Why no majority could vote when the servers were last asked. */
  unavailable: unknown;
  /** The holder or waiter in the way, as far as this replica saw it. */
  blocker: LockRow | undefined;
  /** See `WaitingRequest.mayDeadlock`. */
  mayDeadlock = false;
  /**
   * Least time to wait, even if the caller gave less: the lease in the way may be given back as soon as its replica
   * hears of this request.
   */
  leastWaitMs = 0;
  /** Whether it had to wait at all. */
  hasSlept = false;

  constructor(
    readonly entry: LockEntry,
    private readonly majority: number,
    /** See `LeaseRequest.isShortLived`. */
    readonly isShortLived: boolean,
    /**
     * Whether its request holds other paths already. Then it must not wait for another replica: that could deadlock.
     */
    readonly isSubleaseOnly: boolean,
    readonly sinceMs = performance.now(),
  ) {}

  /** Wakes it, because it may be its turn within this replica. */
  wake(): void {
    this.isWoken = true;
    this.endSleep?.();
  }

  /**
   * Notes that it may be first at `server`. Wakes it when a majority says so, or soon after: a minority cannot grant.
   */
  go(server: LockServer): void {
    this.said.add(server);
    if (this.said.size >= this.majority) this.wake();
    else this.others ??= setTimeout(() => this.wake(), OTHERS_MS).unref();
  }

  fail(error: Error): void {
    this.failure = error;
    this.wake();
  }

  /** Must be called before the waiter retries, so that it misses no wake-up after that. */
  arm(): void {
    this.isWoken = false;
    this.said = new Set();
    clearTimeout(this.others);
    this.others = undefined;
  }

  /** Sleeps until it is woken, `msMax` have passed, or `signal` is aborted. */
  async sleep(msMax: number, signal: AbortSignal): Promise<void> {
    if (this.isWoken || signal.aborted) return;
    this.hasSlept = true;
    await waitFor(new Promise<void>((resolve) => (this.endSleep = resolve)), msMax, signal);
  }
}
