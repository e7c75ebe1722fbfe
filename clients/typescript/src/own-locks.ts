import { AsyncLocalStorage } from "node:async_hooks";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { type Lock, LockMode, LockScope, type LockTarget } from "./gen/safefile/v1/lock_service_pb.js";
import { isReason, SafefileError } from "./safefile-error.js";

/** The paths that a call is about. The volume "" is the replica's only one. */
export interface Reach {
  readonly volume: string;
  readonly paths: readonly string[];
}

/** The locks that a request names. */
export interface Fencing {
  readonly lockId: string | undefined;
  readonly fencingLockIds: string[];
}

/** A lock held by an enclosing `withLock` block. */
export interface ScopedLock {
  readonly client: OwnLocks;
  readonly lock: Lock;
  readonly session: string;
  /** Stays false for a lost lock, so that even a task that outlives the block fails with LOCK_LOST. */
  isReleased: boolean;
}

/** The scope of the running task, the innermost lock first. One storage serves all clients. */
const entered = new AsyncLocalStorage<readonly ScopedLock[]>();

/**
 * Tracks the locks that one client holds, and chooses those that a change carries.
 *
 * A change acts under at most one lock (`lockId`), which lets it write paths covered by that lock. All other locks of
 * the enclosing `withLock` blocks fence it (`fencingLockIds`): the service rejects the change if one of them has ended.
 * So a task that has lost its lock cannot overwrite the work of the next holder.
 */
export class OwnLocks {
  /** By id, the least recently renewed first. */
  readonly #held = new Map<string, { readonly lock: Lock; readonly endsMs: number }>();
  /** The locks whose `withLock` block is still running, by id. */
  readonly #scoped = new Map<string, ScopedLock>();

  /** The `inherited` locks fence all changes, in any scope. */
  constructor(private readonly inherited: readonly string[]) {}

  /** Notes a lock that was acquired or renewed, and forgets those that ran out. */
  add(lock: Lock): Lock {
    const nowMs = performance.now();
    this.#held.delete(lock.lockId);
    for (const [lockId, { endsMs }] of this.#held) {
      if (endsMs > nowMs) break;
      this.#held.delete(lockId);
    }
    this.#held.set(lock.lockId, { lock, endsMs: nowMs + (lock.remaining ? durationMs(lock.remaining) : 0) });
    return lock;
  }

  /** Forgets a lock and calls `release`, which returns whether the lock was still held. */
  async remove(lockId: string, release: () => Promise<boolean>): Promise<boolean> {
    const isExpired = (this.#held.get(lockId)?.endsMs ?? 0) <= performance.now();
    const scoped = this.#scoped.get(lockId);
    this.#held.delete(lockId);
    this.#scoped.delete(lockId);
    // Only the answer reveals whether the lock had been broken, so it keeps fencing its scope until then.
    let wasHeld = true;
    try {
      wasHeld = await release();
      return wasHeld;
    } finally {
      if (scoped) scoped.isReleased = wasHeld && !isExpired;
    }
  }

  /** Records that a lock is lost, so that it keeps fencing its scope even after a release. */
  lose(lockId: string): void {
    this.#held.delete(lockId);
  }

  /** Runs `work` so that the lock fences it, and all that it starts, until the lock is released. */
  within<T>(lock: Lock, session: string, work: () => T): T {
    const scoped = { client: this, lock, session, isReleased: false };
    this.#scoped.set(lock.lockId, scoped);
    // A task that outlives a lost lock may take a new one, as a leader does that schedules its next round from
    // within the block. The old lock then no longer fences it.
    const outer = (entered.getStore() ?? []).filter(
      (each) => each.client !== this || this.#scoped.has(each.lock.lockId),
    );
    return entered.run([scoped, ...outer], work);
  }

  /** The locks of this client that the running task is within, the innermost first. */
  get scope(): readonly ScopedLock[] {
    return (entered.getStore() ?? []).filter(({ client, isReleased }) => client === this && !isReleased);
  }

  /** The ids of all scoped and inherited locks, for a call that they only fence. */
  get fencingLockIds(): string[] {
    return this.scope.map(({ lock }) => lock.lockId).concat(this.inherited);
  }

  /** Chooses the lock that a change acts under, unless the caller has `named` one, and the others that fence it. */
  fencing({ volume, paths }: Reach, named: string | undefined, scope = this.scope): Fencing {
    const locks = scope.filter(({ lock, isReleased }) => !isReleased && isOn(lock, volume)).map(({ lock }) => lock);
    const passed =
      locks.find((lock) => paths.some((path) => allowsChange(lock, path))) ??
      locks.find((lock) => paths.some((path) => isExclusiveBelow(lock, path))) ??
      // Never fall back to a shared lock: a change under it could modify the paths that it is meant to keep unchanged.
      locks.find((lock) => targetsOf(lock).every(({ mode }) => mode !== LockMode.SHARED));
    const lockId = named ?? passed?.lockId;
    return {
      lockId,
      fencingLockIds: locks
        .map((lock) => lock.lockId)
        .concat(this.inherited)
        .filter((id) => id !== lockId),
    };
  }

  /** Makes a change under the lock that its options name, and under those of its scope. */
  async under<T>(
    reach: Reach,
    options: { readonly lockId?: string },
    change: (fencing: Fencing) => Promise<T>,
  ): Promise<T> {
    const fencing = this.fencing(reach, options.lockId);
    try {
      return await change(fencing);
    } catch (error) {
      throw this.explained(error, reach, fencing.lockId);
    }
  }

  /** Extends a LOCK_TIMEOUT with a hint if this client itself holds a conflicting lock other than `usedId`. */
  explained<E>(error: E, { volume, paths }: Reach, usedId?: string, advice = ADVICE_CHANGE): E | SafefileError {
    if (!isReason(error, "LOCK_TIMEOUT")) return error;
    const touches = (lock: Lock, path: string) =>
      targetsOf(lock).some((target) => covers(target, path) || isBelow(target.path, path));
    for (const [lockId, { lock, endsMs }] of this.#held) {
      if (lockId === usedId || endsMs <= performance.now() || !isOn(lock, volume)) continue;
      if (!paths.some((path) => touches(lock, path))) continue;
      const message = `${error.message} This client itself holds a lock there, ${lockId}: ${advice}`;
      const metadata = { ...error.metadata, own_lock_id: lockId };
      return new SafefileError(error.code, message, { ...error, metadata, cause: error.cause });
    }
    return error;
  }
}

const ADVICE_CHANGE = "pass it as `lockId`, or make the change inside `locks.withLock`. A change acts under one lock.";

const isOn = (lock: Lock, volume: string): boolean => volume === "" || volume === lock.volume;
const isBelow = (path: string, directory: string): boolean => directory === "" || path.startsWith(`${directory}/`);
const targetsOf = ({ targets }: Lock) => targets.flatMap(({ target }) => target ?? []);
const covers = (target: LockTarget, path: string): boolean =>
  target.path === path || (target.scope === LockScope.SUBTREE && isBelow(path, target.path));
const isExclusiveBelow = (lock: Lock, directory: string): boolean =>
  targetsOf(lock).some(({ mode, path }) => mode !== LockMode.SHARED && isBelow(path, directory));
const allowsChange = (lock: Lock, path: string): boolean =>
  targetsOf(lock).some((target) => target.mode !== LockMode.SHARED && covers(target, path));
