import type { Lock } from "redlock";
import { LockLostError } from "../../errors/index.js";
import type { OperationId } from "../../model/operation.js";
import type { LockEntry, Owner } from "./entry.js";
import type { PathLease } from "./path-lease.js";
import { type Quorum, SplitRenewalError } from "./quorum.js";
import type { LockServer } from "./server.js";
import type { Waiter } from "./waiter.js";

/**
 * The length of a replica's "turn". For this long after a replica was granted a lease, its small changes may reuse the
 * lease even though older requests wait at other replicas.
 */
export const TURN_MS = 100;

/**
 * A lease that the lock servers have granted to this replica. One operation after the other may use it.
 *
 * - held: renewed at a third of its term. `release` gives it back; `leave` hands its renewal to a client.
 * - lost: the term ran out, by the monotonic clock, before a renewal succeeded. `lost` is aborted, and users must stop.
 * - over: released or left. Its timer has stopped.
 */
export class GrantedLease implements PathLease {
  private readonly losing = new AbortController();
  private timer: NodeJS.Timeout | undefined;
  private renewing: Promise<void> | undefined;
  private isOver = false;
  private readonly grantedMs = performance.now();
  /**
   * The last change of the path that was committed under this lease. The next operation that reuses the lease reads it
   * here instead of asking the Redis index.
   */
  lastOperation: OperationId | undefined;
  private hasFailed = false;
  /**
   * The lowest known rank (queue position) of the requests that wait for this lease at other replicas. Infinite if no
   * request waits.
   */
  wantedRank = Number.POSITIVE_INFINITY;
  /** The owner of the operation that is using the lease, or used it last. */
  user: Owner | undefined;

  constructor(
    private readonly quorum: Quorum,
    readonly entry: LockEntry,
    private lock: Lock,
    private endsMs: number,
    private readonly termMs: number,
    private readonly path: string,
  ) {
    this.watch();
  }

  get lost(): AbortSignal {
    return this.losing.signal;
  }

  /**
   * How long the lease may still be relied on. This reads the clock, because the expiry timer may fire late after the
   * process was paused.
   */
  get remainingMs(): number {
    if (this.endsMs <= performance.now()) this.lose();
    return this.losing.signal.aborted ? 0 : this.endsMs - performance.now();
  }

  private lose(): void {
    if (!this.losing.signal.aborted) this.losing.abort(new LockLostError({ path: this.path }));
  }

  private watch(): void {
    clearTimeout(this.timer);
    const nowMs = performance.now();
    if (this.isOver || this.lost.aborted) return;
    if (nowMs >= this.endsMs) {
      this.lose();
      return;
    }
    const dueMs = Math.max(1, Math.min(this.termMs / (this.hasFailed ? 12 : 3), this.endsMs - nowMs));
    this.timer = setTimeout(() => {
      this.renewing ??= this.renew();
      this.watch();
    }, dueMs);
    this.timer.unref();
  }

  /** Renews the lease on the lock servers. The timer of `watch` calls it three times in each term. */
  private async renew(): Promise<void> {
    try {
      const { lock, endsMs, wanted, missing } = await this.quorum.renew(this.entry, this.lock, this.termMs);
      this.lock = lock;
      this.endsMs = endsMs;
      this.hasFailed = false;
      this.want(wanted);
      void missing.then((servers) => this.replicate(servers));
    } catch (error) {
      if (error instanceof SplitRenewalError) this.replicate(error.missing);
      this.hasFailed = true; // the next tick tries again until the term ends
    } finally {
      this.renewing = undefined;
    }
    this.watch();
  }

  private replicate(missing: readonly LockServer[]): void {
    if (!this.isOver && this.remainingMs > 0) void this.quorum.replicate(this.entry, missing, this.termMs);
  }

  /** Records that a request with this rank waits for the lease at another replica. */
  want(rank: number | undefined): void {
    if (rank !== undefined) this.wantedRank = Math.min(this.wantedRank, rank);
  }

  get mayBeKept(): boolean {
    return this.remainingMs > 0 && this.wantedRank === Number.POSITIVE_INFINITY;
  }

  get isInTurn(): boolean {
    return this.remainingMs > 0 && performance.now() < this.grantedMs + TURN_MS;
  }

  /**
   * Whether the lease may pass to this local waiter. Normally it may not if a request at another replica is ahead in
   * the queue. But moving the lease to another replica takes longer than a small change. So for `TURN_MS` after the
   * grant, small local changes (`isShortLived`) may go first.
   */
  mayPassTo({ entry, isShortLived }: Waiter): boolean {
    return (isShortLived && this.isInTurn) || (this.remainingMs > 0 && this.wantedRank >= entry.rank);
  }

  /**
   * Stops renewing the lease without releasing it, because a client takes over the renewals. Resolves when no renewal
   * is in flight.
   */
  async leave(): Promise<void> {
    this.isOver = true;
    clearTimeout(this.timer);
    await this.renewing;
  }

  /** Releases the lease. Callers need not wait: if no server gets the release, the lease expires with its term. */
  release(): Promise<boolean> {
    this.isOver = true;
    clearTimeout(this.timer);
    return this.quorum.release(this.entry.id, this.entry.targets, "releases");
  }
}
