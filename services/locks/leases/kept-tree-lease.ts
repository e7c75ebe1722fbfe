// A replica that is the only writer in a directory tree leases the whole tree from the lock servers. It then grants
// *subleases* on single paths to its own changes, without a round trip.

import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { LockEntry, Owner } from "./entry.js";
import { GrantedLease } from "./granted-lease.js";
import type { Quorum } from "./quorum.js";
import { Sublease } from "./sublease.js";

export interface KeptTreeLimits {
  /**
   * The term (time to live) of a tree lease, and so how long other replicas wait if its holder dies. It is capped at
   * `leaseMs`. 0 disables tree leases.
   */
  readonly volumeLeaseMs: number;
  /**
   * The initial backoff between attempts to get a tree lease. The backoff doubles when an attempt is refused, or when
   * another replica wants the tree soon after the grant.
   */
  readonly volumeLeaseAfterMs: number;
  /** The term of all other leases. A lock server that may have lost its data grants nothing for this long. */
  readonly leaseMs: number;
  /** How long an unused lease is kept for the next operation; 0 gives it back at once. */
  readonly leaseKeepMs: number;
  readonly leasesKeptMax: number;
}

/** The maximum backoff, as a multiple of `volumeLeaseAfterMs`. */
const PAUSE_MAX = 64;
/** The backoff is reset once a tree lease was held for `WORTH` times the current backoff. */
const WORTH = 8;
/**
 * How long running changes may delay the release of a tree lease that another replica wants. After that, each change
 * gets a separate lease on its path.
 */
const DETACH_MS = 50;
/** The final fraction of the tree lease's term in which no sublease is granted, so that running changes can finish. */
const LAST = 1 / 10;

/**
 * The lease on a tree, or on the whole volume, for a replica that is the only writer there. Short changes take
 * subleases on single paths from it, and so need no round trip to a lock server. Its term is shorter than that of other
 * leases, because all other writers wait that long if this replica dies.
 *
 * - none: `KeptTrees` asks for the lease after several grants of paths in quick succession. After a refusal, or if the
 *   lease was soon wanted elsewhere, the next attempt backs off exponentially.
 * - active: `sublease` gives out paths. After `leaseKeepMs` without use, the lease is released.
 * - ending: another replica waits, so no more subleases are granted. The lease is released when the last one ends. A
 *   change that still runs gets a lease on its own path (`detach`), so that other replicas need not wait for it.
 * - lost: the term ran out. All subleases end at once.
 *
 * This replica's leases on single paths do not conflict with the tree lease (`areCompatible`), because `PathQueues`
 * orders the replica's changes of each path.
 */
export class KeptTreeLease {
  private held: GrantedLease | undefined;
  private asking: LockEntry | undefined;
  private taking: Promise<void> | undefined;
  private grantedMs = 0;
  private readonly subleases = new Set<Sublease>();
  /** Subleases that `detach` has moved to a separate lease, and that no longer depend on the tree lease. */
  private readonly detached = new Set<Sublease>();
  /** Whether no more subleases are granted, because another request waits. */
  private isEnding = false;
  private isWantedEarly = false;
  private hasRival = false;
  private isMakingWay = false;
  private usedMs = 0;
  private askedMs = Number.NEGATIVE_INFINITY;
  private pauseMs: number;
  private nextMs: number;
  private readonly lastOperations: LRUCache<FilePath, OperationId>;

  constructor(
    readonly tree: FilePath | "",
    private readonly quorum: Quorum,
    private readonly limits: KeptTreeLimits,
    /**
     * Builds the request for the lock servers. It covers the whole tree, or with `subleased` only that path (see
     * `detach`).
     */
    private readonly newEntry: (subleased?: { readonly path: FilePath; readonly owner: Owner }) => LockEntry,
    /** Called for each sublease whose underlying lease has expired. */
    private readonly onLost: (sublease: Sublease) => void,
    /** Called when this lease stops granting subleases. */
    private readonly onEnding: () => void,
  ) {
    this.pauseMs = limits.volumeLeaseAfterMs;
    this.nextMs = tree === "" ? performance.now() + this.pauseMs : 0;
    // Use `entriesAtMost` instead of the option `max`, with which `LRUCache` would preallocate all its memory.
    this.lastOperations = new LRUCache(entriesAtMost(Math.max(1, limits.leasesKeptMax)));
  }

  private get termMs(): number {
    return Math.min(this.limits.volumeLeaseMs, this.limits.leaseMs);
  }

  get isOut(): boolean {
    return this.held !== undefined || this.asking !== undefined || this.detached.size > 0;
  }

  /**
   * Whether another replica or a client's lock has recently competed for this tree. `KeptTrees` then tries to lease a
   * subdirectory instead.
   */
  get isShared(): boolean {
    return this.hasRival && !this.held && performance.now() < this.nextMs;
  }

  /**
   * Whether it is time to ask for the tree lease. Called each time the lock servers grant a path in the tree. Two
   * grants within `leaseKeepMs` show that the tree is busy enough.
   */
  isDue(): boolean {
    const nowMs = performance.now();
    const isBusy = nowMs - this.askedMs < this.limits.leaseKeepMs;
    this.askedMs = nowMs;
    return this.limits.volumeLeaseMs > 0 && isBusy && !this.isOut && nowMs >= this.nextMs;
  }

  ask(): void {
    this.hasRival = this.isMakingWay = false;
    this.taking = this.take()
      .catch(() => this.putOff())
      .finally(() => {
        this.taking = undefined;
      });
  }

  /** Waits for an attempt under way. Returns whether subleases can be granted. */
  async ready(): Promise<boolean> {
    await this.taking;
    return this.canSublease();
  }

  private async take(): Promise<void> {
    const { termMs } = this;
    const entry = this.newEntry();
    this.asking = entry;
    this.isWantedEarly = false;
    try {
      const vote = await this.quorum.acquire(entry, 0, termMs);
      if (vote.is === "granted") {
        // The lease was granted, but another request is already queued behind it. Set the flag that makes `hold`
        // release the lease at once.
        if (vote.wanted !== undefined) this.isWantedEarly = true;
        this.hold(new GrantedLease(this.quorum, entry, vote.lock, vote.endsMs, termMs, this.tree || "/"));
      } else {
        // The request was not granted, so back off. If one of this replica's own operations has blocked it, that shows
        // no competition from other replicas, so the backoff is not doubled.
        const blocker = vote.is === "refused" ? vote.blocker?.entry : undefined;
        const isOwn = blocker?.id.split(".")[0] === entry.id.split(".")[0] && !blocker?.owner.isClientLock;
        this.hasRival = vote.is === "refused" && !isOwn;
        if (isOwn) this.nextMs = performance.now() + this.pauseMs;
        else this.putOff();
      }
    } finally {
      this.asking = undefined;
    }
  }

  private hold(held: GrantedLease): void {
    this.held = held;
    this.isEnding = this.isWantedEarly;
    this.grantedMs = this.usedMs = performance.now();
    this.lastOperations.clear();
    held.lost.addEventListener("abort", () => this.lose(held), { once: true });
    if (this.isEnding) this.endIfUnused();
    else this.watch(held);
  }

  /** Grants a sublease on `path` to one operation, which must release it; undefined if none can be granted. */
  sublease(path: FilePath): Sublease | undefined {
    const { held } = this;
    if (!held || !this.canSublease()) return undefined;
    const sublease = new Sublease(path, held, this);
    this.subleases.add(sublease);
    return sublease;
  }

  /** Whether subleases can be granted; with `held`, whether they can still be granted from that lease. */
  canSublease(held = this.held): boolean {
    if (!held || this.held !== held || this.isEnding) return false;
    return held.remainingMs > this.termMs * LAST;
  }

  takeBack(sublease: Sublease): void {
    this.usedMs = performance.now();
    this.detached.delete(sublease);
    if (this.subleases.delete(sublease) && this.isEnding) this.endIfUnused();
  }

  /** Called when another replica waits for `id`. Returns false if that is not this lease. */
  want(id: string): boolean {
    if (this.asking?.id === id) this.isWantedEarly = true;
    else if (this.held?.entry.id === id) this.end();
    else return false;
    this.hasRival = true;
    return true;
  }

  /** Stops granting subleases, and releases the lease once none is left. */
  end(): void {
    this.isWantedEarly = true;
    const { held } = this;
    if (!held || this.isEnding) return;
    this.isEnding = true;
    this.onEnding();
    this.endIfUnused();
    this.detachSoon(held);
  }

  /**
   * Ends this lease so that the replica can ask for a wider tree. If that fails, this tree may be leased again without
   * backoff.
   */
  makeWay(): void {
    this.isMakingWay = true;
    this.end();
  }

  /**
   * After `DETACH_MS`, moves the remaining subleases to separate leases, so that the tree lease can be released.
   * Otherwise one slow or hung change would lock other replicas out of the whole tree.
   */
  private detachSoon(held: GrantedLease): void {
    if (this.held !== held) return;
    setTimeout(() => {
      if (this.held !== held) return;
      void Promise.allSettled([...this.subleases].map((sublease) => this.detach(sublease))).then(() =>
        this.detachSoon(held),
      );
    }, DETACH_MS).unref();
  }

  /**
   * Acquires a separate lease on the path of a running change. The tree lease is still held, so no other replica can
   * take the path in between.
   */
  private async detach(sublease: Sublease): Promise<void> {
    const { path, user: owner } = sublease;
    if (!owner) return;
    const entry = this.newEntry({ path, owner });
    const vote = await this.quorum.acquire(entry, 0);
    if (vote.is !== "granted") return;
    const own = new GrantedLease(this.quorum, entry, vote.lock, vote.endsMs, this.limits.leaseMs, path);
    if (!this.subleases.delete(sublease)) {
      void own.release(); // the change ended meanwhile
      return;
    }
    this.detached.add(sublease);
    sublease.own = own;
    own.lost.addEventListener("abort", () => this.onLost(sublease), { once: true });
    if (this.isEnding) this.endIfUnused();
  }

  private endIfUnused(): void {
    if (this.subleases.size > 0) return;
    if (this.hasRival || !this.isMakingWay) this.putOff();
    this.forget();
  }

  private forget(): void {
    const { held } = this;
    this.held = undefined;
    this.lastOperations.clear();
    this.isEnding = false;
    void held?.release();
    this.onEnding();
  }

  private putOff(): void {
    const nowMs = performance.now();
    const wasWorthIt = this.held !== undefined && nowMs - this.grantedMs > WORTH * this.pauseMs;
    const { volumeLeaseAfterMs: leastMs } = this.limits;
    this.pauseMs = wasWorthIt ? leastMs : Math.min(PAUSE_MAX * leastMs, 2 * this.pauseMs);
    this.nextMs = nowMs + this.pauseMs;
  }

  /** Checks periodically whether the lease is idle, and if so releases it. Such a release causes no backoff. */
  private watch(held: GrantedLease): void {
    const { leaseKeepMs } = this.limits;
    setTimeout(() => {
      // The lock servers send a message when another replica waits for this lease, but it can be lost. Their replies to
      // renewals report waiters, too, by making `wantedRank` finite. So end the lease in that case.
      if (this.held === held && held.wantedRank !== Number.POSITIVE_INFINITY) this.end();
      if (this.held !== held) return;
      const isUsed = this.subleases.size > 0 || performance.now() - this.usedMs < leaseKeepMs;
      if (isUsed || this.isEnding) this.watch(held);
      else this.forget();
    }, leaseKeepMs).unref();
  }

  private lose(held: GrantedLease): void {
    if (this.held !== held) return;
    const lost = [...this.subleases];
    this.subleases.clear();
    this.putOff();
    this.forget();
    for (const sublease of lost) this.onLost(sublease);
  }

  lastOperationOf(path: FilePath): OperationId | undefined {
    return this.lastOperations.get(path);
  }

  noteOperation(path: FilePath, operation: OperationId | undefined): void {
    if (operation) this.lastOperations.set(path, operation);
    else this.lastOperations.delete(path);
  }
}
