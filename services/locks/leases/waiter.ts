import { waitFor } from "../../model/waiting.js";
import type { LockEntry } from "./entry.js";
import type { PathLease } from "./path-lease.js";
import type { LockRow, LockServer } from "./server.js";

/** How long a request waits for the wake-up messages of the other lock servers, once the first server has sent one. */
const OTHERS_MS = 3;

/** A request that waits, as the deadlock detection sees it. */
export interface WaitingRequest {
  readonly entry: LockEntry;
  readonly waitedMs: number;
  /**
   * Whether a deadlock is possible at all. That requires a caller, such as a client session, that may hold one lease
   * while it waits for another.
   */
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
  /**
   * The lowest rank (queue position) among other replicas' requests that wait for this request's lease. Their `want`
   * messages can arrive before the grant does, so the value is kept here until then.
   */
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
   * The minimum wait, which overrides a shorter timeout of the caller. It is set when the blocking lease may be idle,
   * because its replica then releases it as soon as it learns of this request.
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
     * Whether the path may only be taken from a tree lease that this replica holds. It is set for a request that
     * collects several paths one by one, because waiting for another replica while holding some of them could deadlock.
     */
    readonly isSubleaseOnly: boolean,
    readonly sinceMs = performance.now(),
  ) {}

  /** Wakes the waiter, so that it checks again whether it can get the lease. */
  wake(): void {
    this.isWoken = true;
    this.endSleep?.();
  }

  /**
   * Records a wake-up message from `server`. A grant needs a majority, so the waiter is woken only once a majority has
   * sent one, or else after `OTHERS_MS`.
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
