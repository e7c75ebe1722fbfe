import { ulid } from "ulid";
import { type Permit, Shares } from "../../admission/shares.js";
import {
  CallerLimitError,
  LockEndedError,
  LockSupersededError,
  LockUnavailableError,
  RequestIdReusedError,
} from "../../errors/index.js";
import { allOf, eachOf } from "../../model/async/each.js";
import { Semaphore } from "../../model/async/serial.js";
import { until } from "../../model/async/waiting.js";
import type { LeaseId, OperationId } from "../../model/operation.js";
import type { Operation } from "../../model/operation-request.js";
import { isSameRequest, ownedId, type RequestName } from "../../model/owned-id.js";
import { CallerTally } from "../../model/tally.js";
import type { Fence } from "../../storage/protocol/fence.js";
import type { LockEntry } from "../leases/entry.js";
import type { HeldLease, Leases } from "../leases/leases.js";
import { formatEntry } from "../leases/server.js";
import { conflict, type Target } from "../leases/target.js";
import type { OuterLock } from "../leases/tree-lease.js";
import type { DependedLock } from "./dependent-marker.js";
import type { Dependents } from "./dependents.js";
import { askAll, errorPathOf, getLease, listLeases, releaseAll } from "./lease-queries.js";
import { PassedLocks } from "./passed-locks.js";
import { isLockId, type LockRecord } from "./record.js";
import type { LockRecords } from "./records.js";

/** How many new locks flush their files at once. A renewal's calls to the volume queue behind those flushes. */
const ESTABLISHING_MAX = 32;
/** How long a lease waits for a lock that it passes to get its file. That lock's replica may have died. */
const ESTABLISHING_MS_MAX = 2_000;
const ESTABLISHING_POLL_MS = 10;
/** How long an abandoned request gets no lock. It may be held up on its way, and arrive after its release. */
const ABANDONED_MS = 60_000;

/** A client's request for a lock. */
export interface ClientLockRequest extends Pick<LockRecord, "ttlMs" | "firstTtlMs"> {
  /** The paths and subtrees to lock. No two targets overlap. */
  readonly targets: readonly Target[];
  readonly waitMs: number;
  /** Whether the caller calls `abandon` if it gets no answer. */
  readonly releasesUnanswered?: boolean;
  /** Whether changes may name the lock in `releasableLocks`. */
  readonly isReleasable?: boolean;
  readonly priority: number;
  /** Empty when the caller gave none: then a repeated call is a new lock. */
  readonly requestId: string;
  /** Who asks; empty for a caller without a name. */
  readonly identity: string;
  /** Digest of the whole request, in hex. It shows when a client uses a request id again for something else. */
  readonly requestSha256: string;
  readonly name: string;
  /** The client session that the lock belongs to, for deadlock detection. Empty if the lock is in no session. */
  readonly party: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly traceId: string;
  readonly signal: AbortSignal;
}

/**
 * The client locks that a change depends on. It fails unless all of them are still held, or are `releasableLocks` and
 * were released. Only `underLock` lets the change write to the locked paths.
 */
export type NamedLocks = Pick<
  Operation,
  "underLock" | "fencingLocks" | "releasableLocks" | "outlastsRelease" | "identity"
>;

const heldIdsOf = ({ underLock, fencingLocks = [] }: NamedLocks): readonly LeaseId[] =>
  underLock === undefined ? fencingLocks : [underLock, ...fencingLocks];

const lockIdsOf = (named: NamedLocks): readonly LeaseId[] =>
  named.releasableLocks?.length ? [...heldIdsOf(named), ...named.releasableLocks] : heldIdsOf(named);

const mayBeReleased = (named: NamedLocks, id: LeaseId): boolean => !heldIdsOf(named).includes(id);

/** The locks for which a change makes markers. */
export const dependedOn = (named: NamedLocks): DependedLock[] =>
  lockIdsOf(named).map((lockId) => ({ lockId, outlastsRelease: mayBeReleased(named, lockId) }));

export const namesLocks = (named: NamedLocks): boolean => lockIdsOf(named).length > 0;

export interface HeldLock {
  readonly record: LockRecord;
  readonly remainingMs: number;
}

function newRecord(wanted: ClientLockRequest, { entry, hasWaited }: HeldLease, token: number): LockRecord {
  const { ttlMs, requestId, identity, requestSha256, labels } = wanted;
  // A caller that has waited may have died unnoticed, or may wait a second time at another replica.
  const firstTtlMs = wanted.releasesUnanswered && !hasWaited ? undefined : wanted.firstTtlMs;
  const tokens = entry.targets.map(({ mode }) => (mode === "exclusive" ? token : 0));
  return { entry, tokens, ttlMs, firstTtlMs, requestId, requestSha256, labels, acquireTimeMs: Date.now(), identity };
}

/**
 * The locks of LockService. A lock is an entry in the lock tables of Redis, which only its client renews, and a file on
 * the volume. Redis decides whether the lock has expired. The file outlives Redis and the replica, and proves that the
 * lock was not released, broken or superseded. The fencing tokens are the epochs of the batons (the per-path ownership
 * records).
 *
 * Invariant (I3): once a lock is granted, no change commits that depends on a conflicting lock before it, and those that
 * have committed are visible. Every way to end a lock removes its file, at the latest in the next grant. `Dependents`
 * says how that grant finds the changes that have already checked the file.
 *
 * - waiting: the request is in the queues of the lock servers, like any other.
 * - granted: this replica renews the lease while `establish` fences earlier users of the paths and writes the file.
 * - held: the client renews the lock (`renew`). It does not block operations that run under it.
 * - ended: the file was removed by a release, a break or a later lock; or the lock expired, and `clean` removes it.
 */
export class ClientLocks {
  /** Counts, for each caller identity, the lock requests that are waiting at this replica. */
  private readonly waiting = new CallerTally();
  private readonly establishing = new Semaphore(ESTABLISHING_MAX, "other locks that are being recorded");
  private readonly shares: Shares<"locks">;

  constructor(
    private readonly leases: Leases,
    readonly records: LockRecords,
    readonly dependents: Dependents,
    private readonly fence: Fence,
    private readonly limits: {
      readonly locksMax: number;
      /** The most locks that one caller may hold. 0 or undefined means no limit. */
      readonly callerLocksMax?: number;
      /** How long the result of BreakLock is kept for a repeated call. */
      readonly requestIdKeepMs: number;
    },
  ) {
    this.shares = new Shares("locks", limits);
  }

  private get quorum() {
    return this.leases.quorum;
  }

  /** Waits for all targets. Throws like `Leases.acquire`, and LIMIT_EXCEEDED when there are too many locks. */
  async acquire(wanted: ClientLockRequest, permit: Permit): Promise<{ lock: HeldLock; waitedMs: number }> {
    const sinceMs = performance.now();
    const all = await this.records.all();
    const earlier = await this.earlier(wanted, all);
    if (earlier) return { lock: earlier, waitedMs: 0 };
    using _waiting = this.waiting.add(wanted.identity);
    await this.checkQuota(permit, this.waiting.of(wanted.identity) - 1, all);
    const hold = await this.leases.acquire({
      targets: wanted.targets,
      path: errorPathOf(wanted.targets),
      // The wait may end just before the call's deadline, so the checks above count towards it.
      ...(wanted.waitMs > 0 && { sinceMs }),
      waitMs: wanted.waitMs,
      signal: wanted.signal,
      owner: {
        party: wanted.party || ulid(),
        name: wanted.name,
        operation: "",
        traceId: wanted.traceId,
        spanId: "",
        isClientLock: true,
        priority: wanted.priority,
      },
    });
    try {
      return { lock: await this.establishing.run(() => this.establish(wanted, hold)), waitedMs: hold.waitedMs };
    } catch (error) {
      await this.records.remove([hold.id]).catch(() => undefined);
      if (wanted.isReleasable) await this.records.markReleased(hold.id).catch(() => undefined);
      hold.release();
      throw error;
    }
  }

  /**
   * Turns a granted lease into a client's lock. It first fences earlier writers, so that they can no longer commit (I3).
   * Those that depend on an ended lock are fenced by removing that lock's file, and stopping the ones under way. All
   * other writers of the paths are fenced by raising the epochs of their batons. Only then does the new lock's file
   * get its name, since a repeated request takes that file for a complete grant.
   */
  private async establish(wanted: ClientLockRequest, hold: HeldLease): Promise<HeldLock> {
    wanted.signal.throwIfAborted();
    const { entry } = hold;
    const conflicting: LeaseId[] = [];
    const unrelated: LeaseId[] = [];
    for (const { id, targets } of (await this.records.all()).map((record) => record.entry))
      if (id !== entry.id)
        (targets.some((a) => entry.targets.some((b) => conflict(a, b))) ? conflicting : unrelated).push(id);
    // The conflicting locks have ended, or they would have blocked the lease. But if this process was paused until its
    // lease expired, they may be newer locks that are still held.
    hold.assertHeld();
    await this.records.remove(conflicting);
    hold.assertHeld();
    const exclusive = entry.targets.filter(({ mode }) => mode === "exclusive").map(({ path }) => path);
    const known = Promise.withResolvers<number>();
    const raised = this.fence.raiseTogether(exclusive, known.resolve);
    const marked = wanted.isReleasable ? this.records.markNew(entry.id) : Promise.resolve();
    const fenced = allOf([raised, this.dependents.stopOrphans(unrelated), marked]);
    const coming = Promise.race([known.promise, raised]).then((token) => newRecord(wanted, hold, token));
    // The draft is not begun earlier, because its creation would block the listing of the same directory.
    const record = await this.records.add(entry.id, coming, fenced);
    await hold.leave();
    wanted.signal.throwIfAborted();
    const ttlMs = record.firstTtlMs ?? record.ttlMs;
    if (!(await this.prolong(record, ttlMs, ownedId(record.identity, record.requestId))))
      throw new LockEndedError({ lockId: entry.id, path: errorPathOf(entry.targets) });
    return { record, remainingMs: ttlMs };
  }

  /** Lets the lock last for `ttlMs` from here on. False if no majority has it, or if `request` was abandoned. */
  private async prolong({ entry }: LockRecord, ttlMs: number, ...request: [] | [string]): Promise<boolean> {
    const replies = await askAll(this.quorum, errorPathOf(entry.targets), "renew", entry.id, ttlMs, ...request);
    const holders = replies.filter(([result]) => result === 1).length;
    if (holders < this.quorum.majority) return false;
    if (holders < replies.length) await this.replicate(entry, ttlMs);
    return true;
  }

  /**
   * Copies a lock to the lock servers that lack it, for example because they were down when it was granted. The lock
   * then keeps its majority if another server fails.
   */
  private async replicate(entry: LockRecord["entry"], ttlMs: number): Promise<void> {
    await askAll(this.quorum, errorPathOf(entry.targets), "install", entry.id, formatEntry(entry), ttlMs);
    // A concurrent release must not leave the new Redis entries behind. A release removes the lock's file first, and
    // the entries second. So either the release removes the new entries, or this check finds the file gone.
    if (!(await this.records.isThere(entry.id))) await releaseAll(this.quorum, entry, "ends");
  }

  /** Finds the lock that an earlier call with this request id got, if it is still held. */
  private async earlier(wanted: ClientLockRequest, all: readonly LockRecord[]): Promise<HeldLock | undefined> {
    const { requestId, requestSha256 } = wanted;
    if (requestId === "") return undefined;
    for (const record of all) {
      if (!isSameRequest(record, wanted)) continue;
      const lock = await this.find(record.entry.id);
      if (!lock) continue;
      if (record.requestSha256 === requestSha256) return lock;
      throw new RequestIdReusedError({ requestId, operationId: record.entry.id, field: "request_id" });
    }
    return undefined;
  }

  /** Returns the lock if it is still held. */
  async find(id: LeaseId): Promise<HeldLock | undefined> {
    const record = await this.records.recordOf(id);
    if (!record) return undefined;
    const line = await getLease(this.quorum, id, errorPathOf(record.entry.targets));
    // `recordOf` uses a cache, so also check that no other replica has removed the lock's file.
    if (!line || !(await this.records.isThere(id))) return undefined;
    return { record, remainingMs: line.remainingMs };
  }

  /** Lets the lock last for `ttlMs` from here on. Throws LOCK_LOST when it has ended. */
  async renew(id: LeaseId, ttlMs: number, identity: string): Promise<HeldLock> {
    const askedMs = performance.now();
    const kept = await this.records.kept(id);
    if (kept?.record.identity !== identity || !(await this.records.touch(kept, ttlMs)))
      throw new LockEndedError({ lockId: id });
    const { record } = kept;
    if (await this.prolong(record, ttlMs)) return { record, remainingMs: ttlMs };
    const path = errorPathOf(record.entry.targets);
    const nowMs = (await this.records.kept(id))?.touchedMs ?? Number.POSITIVE_INFINITY;
    if (nowMs - kept.touchedMs + performance.now() - askedMs < kept.ttlMs) {
      // The lock's file exists, and its timestamp shows that the lock has not expired. So the lock servers have lost
      // the entry, and it is installed again.
      const replies = await askAll(this.quorum, path, "install", id, formatEntry(record.entry), ttlMs);
      const isHeld = replies.filter(([result]) => result === 1).length >= this.quorum.majority;
      if (isHeld && (await this.records.isThere(id))) return { record, remainingMs: ttlMs };
      await this.assertLossIsCertain(id, path);
    }
    await this.end(record, "ends");
    throw new LockEndedError({ lockId: id, path });
  }

  /**
   * After a failover, a server may lack a lock, and still have the released lease that preceded it. That lease expires
   * before the server votes again. Until then, the absence of a lock that has its file proves nothing.
   */
  private async assertLossIsCertain(id: LeaseId, path: string): Promise<void> {
    const { servers, majority } = this.quorum;
    if (servers.filter(({ isVoting }) => isVoting).length < majority && (await this.records.isThere(id)))
      throw new LockUnavailableError({ path }, undefined);
  }

  /**
   * Gives up a request that got no answer, and returns its locks, for `release`. A grant names its file, and then looks
   * for the note that this leaves on a majority. So either the grant fails, or this listing finds its file.
   */
  async abandon(request: RequestName): Promise<LeaseId[]> {
    await askAll(this.quorum, "", "abandon", ownedId(request.identity, request.requestId), ABANDONED_MS);
    return (await this.records.all()).filter((record) => isSameRequest(record, request)).map(({ entry }) => entry.id);
  }

  /** Releases the lock. Returns false when it had ended before. */
  async release(id: LeaseId, identity: string): Promise<boolean> {
    const record = await this.records.recordOf(id);
    if (record) {
      if (record.identity !== identity) return false;
      // The mark goes before the file, or a job would take the lock for lost. That of an expired lock stays.
      if ((await this.records.isUnreleased(id)) && (await this.find(id))) await this.records.markReleased(id);
      return await this.end(record, "releases");
    }
    // The lock has no file, but may still be in Redis: a replica may have died halfway through an earlier release.
    // Finish that release.
    const { entry } = (isLockId(id) && (await getLease(this.quorum, id, ""))) || { entry: undefined };
    if (!entry?.owner.isClientLock) return false;
    await releaseAll(this.quorum, entry, "releases");
    return true;
  }

  /** Ends a lock: removes its file first, then its entry in the lock tables. Returns false when it had ended before. */
  private async end({ entry }: LockRecord, why: string): Promise<boolean> {
    const { servers, majority } = this.quorum;
    // During a known outage, fail before the file is removed. The lock then stays whole, and the call can be repeated.
    if (servers.filter(({ isConnected }) => isConnected).length < majority)
      await getLease(this.quorum, entry.id, errorPathOf(entry.targets));
    const removed = await this.records.remove([entry.id]);
    return (await releaseAll(this.quorum, entry, why)) && removed.length > 0;
  }

  /**
   * Returns those of the entries that a lease has passed which are locks; undefined for none. One server alone may have
   * an entry that no majority has granted. A lock without its file is still fencing its paths, which would stop a large
   * transaction around them, so this waits for the file.
   */
  async passed(entries: readonly LockEntry[], signal: AbortSignal): Promise<PassedLocks | undefined> {
    if (entries.length === 0) return undefined;
    const locks = new Set(entries);
    const filed = new Set((await this.records.all()).map(({ entry }) => entry.id));
    const unfiled = new Set(entries.filter(({ id }) => !filed.has(id)));
    await until({ msMax: ESTABLISHING_MS_MAX, pauseMs: ESTABLISHING_POLL_MS, signal }, async () => {
      await eachOf([...unfiled], ESTABLISHING_MAX, async (entry) => {
        // The order matters: a lock writes its file, and then fails unless a majority still has its entry.
        const isGranted = await getLease(this.quorum, entry.id, errorPathOf(entry.targets));
        const hasFile = await this.records.isThere(entry.id);
        if (hasFile || !isGranted) unfiled.delete(entry);
        if (!hasFile && !isGranted) locks.delete(entry);
      });
      return unfiled.size === 0;
    });
    return locks.size > 0 ? new PassedLocks(this.records.volume, [...locks]) : undefined;
  }

  /** Throws LOCK_LOST unless all of the locks are held at this moment, or were released and may be. */
  async assertLasts(named: NamedLocks, path: string): Promise<void> {
    for (const lockId of lockIdsOf(named)) {
      const lock = await this.find(lockId);
      if (!lock && (await this.isReleased(named, lockId))) continue;
      if (!lock) await this.assertLossIsCertain(lockId, path);
      if (lock?.record.identity !== named.identity) throw new LockEndedError({ lockId, path });
    }
  }

  /** Whether the change may go on without a lock that has ended. A release removes the mark before the lock. */
  private async isReleased(named: NamedLocks, lockId: LeaseId): Promise<boolean> {
    return mayBeReleased(named, lockId) && !(await this.records.isUnreleased(lockId));
  }

  /** Throws LOCK_LOST unless the locks of a new job are held. Marks those that it may outlast, for `unreleased`. */
  async admitJob(named: NamedLocks, path: string): Promise<void> {
    const { identity, fencingLocks = [], releasableLocks } = named;
    await this.assertLasts({ identity, fencingLocks, releasableLocks }, path);
    if (named.outlastsRelease) for (const id of fencingLocks) await this.records.markUnreleased(id);
  }

  /** Those of a job's locks that are still held, or were lost. */
  async unreleased(lockIds: readonly LeaseId[]): Promise<LeaseId[]> {
    const marks = await allOf(lockIds.map((id) => this.records.isUnreleased(id)));
    return lockIds.filter((_, at) => marks[at]);
  }

  /**
   * Returns the first lock that a change names, so that deadlock detection can attribute the change's wait to that
   * lock's owner. Throws LOCK_LOST if a named lock is known to have ended. The expiry of `underLock` is not checked
   * here, because the lock servers check it when they grant the change's lease.
   */
  async using(named: NamedLocks, path: string): Promise<OuterLock | undefined> {
    const { identity, fencingLocks, releasableLocks, underLock = "" } = named;
    await this.assertLasts({ identity, fencingLocks, releasableLocks }, path);
    const [lockId] = heldIdsOf(named);
    if (lockId === undefined) return undefined;
    // The holder need not wait for such a job, so the job's wait for one of the holder's locks is no deadlock.
    if (named.outlastsRelease) return undefined;
    const record = await this.records.recordOf(lockId);
    if (record?.identity !== identity) throw new LockEndedError({ lockId, path });
    return { id: underLock, owner: record.entry.owner };
  }

  /**
   * Throws LOCK_LOST if the file of a named lock is gone. Other replicas must be able to stop the operation by now, so
   * it must have its staged name and its batons, or its claim (`Dependents`).
   */
  async assertInForce(operation: NamedLocks & { readonly id: OperationId }, path: string): Promise<void> {
    if (!namesLocks(operation)) return;
    await this.dependents.marked(operation.id);
    for (const lockId of lockIdsOf(operation))
      if (!(await this.records.isInForce(lockId)) && !(await this.isReleased(operation, lockId)))
        throw new LockSupersededError({ lockId, path });
  }

  /**
   * Runs an update of the manifest that depends on locks. `update` must call `check` each time that it has read the
   * manifest. Throws LOCK_LOST.
   */
  async aroundUpdate<T>(
    named: NamedLocks,
    nextOperation: () => OperationId,
    path: string,
    update: (check?: () => Promise<void>) => Promise<T>,
  ): Promise<T> {
    if (!namesLocks(named)) return await update();
    const id = nextOperation();
    this.dependents.begin({ operation: id, decidedBy: "manifest" }, dependedOn(named));
    try {
      return await update(() => this.assertInForce({ ...named, id }, path));
    } finally {
      this.dependents.end(id, true);
    }
  }

  /**
   * Throws if one more lock would exceed a quota. `waiting` is the number of the caller's other pending requests, which
   * count as if they were granted.
   */
  private async checkQuota(permit: Permit, waiting: number, listed: readonly LockRecord[]): Promise<void> {
    const { shares, records } = this;
    const { identity } = permit;
    const limit = this.limits.callerLocksMax || Number.POSITIVE_INFINITY;
    let all = listed;
    let own = all.filter((record) => record.identity === identity);
    if (own.length + waiting >= (identity ? Math.min(limit, shares.share) : limit)) {
      // The file of an expired lock stays for a while, and must not count.
      const held = new Set((await listLeases(this.quorum)).map(({ entry }) => entry.id));
      own = own.filter(({ entry }) => held.has(entry.id));
    }
    if (own.length + waiting >= limit)
      throw new CallerLimitError({ what: "locks", limit, setting: "callerLocksMax" }, 1_000);
    shares.checkShare(identity, own.length + waiting);
    if (all.length >= shares.limit) all = await this.clean().then(() => records.all());
    shares.admit(permit, { total: all.length, own: own.length + waiting });
  }

  /**
   * Removes the files of expired locks. A lock that is missing from Redis need not have expired, because Redis may have
   * restarted. So the file is removed only if a lease on all the lock's paths can be acquired. A restarted server
   * grants nothing until the unexpired locks are restored from their files, so such a lock would block that lease. If
   * `nowMs` is given, old results of BreakLock are removed, too. So are the markers that dead replicas have left.
   */
  async clean(nowMs = 0): Promise<number> {
    let removed = 0;
    for (const { entry } of await this.records.all()) {
      const path = errorPathOf(entry.targets);
      if (await getLease(this.quorum, entry.id, path)) continue;
      const targets = entry.targets.map((target) => ({ ...target, mode: "exclusive" as const }));
      const owner = { ...entry.owner, party: entry.owner.party || ulid(), operation: "", isClientLock: false };
      const request = { targets, path, waitMs: 0, signal: new AbortController().signal, owner };
      const hold = await this.leases.acquire(request).catch(() => undefined);
      if (!hold) continue; // the paths are in use: the next lock on them removes the file
      removed += (await this.records.remove([entry.id])).length;
      hold.release();
    }
    await this.dependents.stopOrphans();
    await this.records.removeRest(this.limits.requestIdKeepMs, nowMs);
    return removed;
  }
}
