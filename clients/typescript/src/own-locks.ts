import { AsyncLocalStorage } from "node:async_hooks";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { type Lock, LockMode, LockScope, type LockTarget } from "./gen/safefile/v1/lock_service_pb.js";
import { isReason, SafefileError } from "./safefile-error.js";

/** The volume and the paths that a call affects. The volume "" stands for the replica's only volume. */
export interface Reach {
  readonly volume: string;
  readonly paths: readonly string[];
}

/**
 * The lock ids of a request: the lock that it acts under, and further locks that must still be held (see `OwnLocks`).
 */
export interface Fencing {
  readonly lockId: string | undefined;
  readonly fencingLockIds: string[];
}

/** A lock held by an enclosing `withLock` block. */
export interface ScopedLock {
  readonly client: OwnLocks;
  readonly lock: Lock;
  readonly session: string;
  /**
   * True once the lock was released while still valid. Later changes then no longer carry its id. A lost lock never
   * counts as released, so a task that outlives the block keeps sending the id, and fails with LOCK_LOST.
   */
  isReleased: boolean;
}

/**
 * The scope of the running task: the locks of its enclosing `withLock` blocks, innermost first. Shared by all clients.
 */
const entered = new AsyncLocalStorage<readonly ScopedLock[]>();

/**
 * Tracks the locks that one client holds, and chooses those that a change carries.
 *
 * A change acts under at most one lock (`lockId`), which lets it write paths covered by that lock. All other locks of
 * the enclosing `withLock` blocks fence it (`fencingLockIds`): the service rejects the change if one of them has ended.
 * So a task that has lost its lock cannot overwrite the work of the next holder.
 */
export class OwnLocks {
  /** The locks that this client holds, by id, with their expiry. The least recently renewed lock comes first. */
  readonly #held = new Map<string, { readonly lock: Lock; readonly endsMs: number }>();
  /** The locks whose `withLock` block is still running, by id. */
  readonly #scoped = new Map<string, ScopedLock>();
  /** What tells the work of each leader of its loss, by the id of its lock. */
  readonly #leads = new Map<string, (loss: SafefileError) => void>();

  /**
   * `inherited` are the ids of locks held elsewhere, such as by a parent process. They fence every change of this
   * client.
   */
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
    // Set `isReleased` only after the service has answered. An administrator may have broken the lock, which only the
    // answer reveals. Until then, changes from the `withLock` block must keep carrying the lock's id.
    let wasHeld = true;
    try {
      wasHeld = await release();
      return wasHeld;
    } finally {
      if (scoped) scoped.isReleased = wasHeld && !isExpired;
    }
  }

  /**
   * Records that a lock is lost. A later `remove` then leaves `isReleased` false, so that changes from the lock's
   * `withLock` block keep failing.
   */
  lose(lockId: string): void {
    this.#held.delete(lockId);
  }

  /** Calls `tell` when a call fails because this lock has ended, until the result is disposed of. */
  onLoss(lockId: string, tell: (loss: SafefileError) => void): Disposable {
    this.#leads.set(lockId, tell);
    return { [Symbol.dispose]: () => void this.#leads.delete(lockId) };
  }

  /** Returns the error of a call. If that shows the loss of a lead, the work is told first: it may catch the error. */
  noticed<E>(error: E): E {
    if (isReason(error, "LOCK_LOST")) this.#leads.get(error.metadata.lock_id ?? "")?.(error);
    return error;
  }

  /**
   * Runs `work` with the lock in its scope. Until it is released, the lock fences `work` and all tasks that `work`
   * starts.
   */
  within<T>(lock: Lock, session: string, work: () => T): T {
    const scoped = { client: this, lock, session, isReleased: false };
    this.#scoped.set(lock.lockId, scoped);
    // The async context may still hold locks whose `withLock` blocks have ended. That happens if a block sets a timer,
    // and the timer calls `withLock` again. Drop those locks, or a lost old lock would fail the new block's changes.
    const outer = (entered.getStore() ?? []).filter(
      (each) => each.client !== this || this.#scoped.has(each.lock.lockId),
    );
    return entered.run([scoped, ...outer], work);
  }

  /** The locks of this client that the running task is within, the innermost first. */
  get scope(): readonly ScopedLock[] {
    return (entered.getStore() ?? []).filter(({ client, isReleased }) => client === this && !isReleased);
  }

  /** Whether a lock of the running task covers the path, in either mode. */
  encloses(volume: string, path: string): boolean {
    return this.scope.some(({ lock }) => isOn(lock, volume) && targetsOf(lock).some((target) => covers(target, path)));
  }

  /**
   * The ids of all scoped and inherited locks. For a call that acts under none of them, but must fail if one is lost.
   */
  get fencingLockIds(): string[] {
    return this.scope.map(({ lock }) => lock.lockId).concat(this.inherited);
  }

  /**
   * Returns the lock ids for a change. `lockId` is `named`, if the caller gave one, or else the lock in `scope` that
   * best matches the paths. All other locks go into `fencingLockIds`.
   */
  fencing({ volume, paths }: Reach, named: string | undefined, scope = this.scope): Fencing {
    const locks = scope.filter(({ lock, isReleased }) => !isReleased && isOn(lock, volume)).map(({ lock }) => lock);
    const passed =
      locks.find((lock) => paths.some((path) => allowsChange(lock, path))) ??
      locks.find((lock) => paths.some((path) => isExclusiveBelow(lock, path))) ??
      // If no lock matches the paths, fall back to any lock that is fully exclusive. Never fall back to a shared lock:
      // as `lockId`, it would let the change modify paths that the lock should keep unchanged.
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
    options: { readonly lockId?: string; readonly fencingLockIds?: readonly string[] },
    change: (fencing: Fencing) => Promise<T>,
  ): Promise<T> {
    const fencing = this.fencing(reach, options.lockId);
    fencing.fencingLockIds.push(...(options.fencingLockIds ?? []));
    try {
      return await change(fencing);
    } catch (error) {
      throw this.explained(error, reach, fencing.lockId);
    }
  }

  /** Extends a LOCK_TIMEOUT with a hint if this client itself holds a conflicting lock other than `usedId`. */
  explained<E>(error: E, { volume, paths }: Reach, usedId?: string, advice = ADVICE_CHANGE): E | SafefileError {
    if (!isReason(error, "LOCK_TIMEOUT")) return this.noticed(error);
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
