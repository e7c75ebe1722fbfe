import { AsyncLocalStorage } from "node:async_hooks";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { type Lock, LockMode, LockScope, type LockTarget } from "./gen/safefile/v1/lock_service_pb.js";
import { isReason, SafefileError } from "./safefile-error.js";

/** The paths that a call is about. The volume "" is the replica's only one. */
export interface Reach {
  readonly volume: string;
  readonly paths: readonly string[];
}

/** The locks whose `withLock` the running task is in, the innermost first. One storage serves all clients. */
const entered = new AsyncLocalStorage<readonly Lock[]>();

/** The client locks that one client holds, and which of them a change acts under. */
export class OwnLocks {
  /** By id, the least recently renewed first. */
  readonly #held = new Map<string, { readonly lock: Lock; readonly endsMs: number }>();
  /** The ids of those in `withLock`. A lost one stays until its release, so that its changes fail with LOCK_LOST. */
  readonly #scoped = new Set<string>();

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

  remove(lockId: string): void {
    this.#held.delete(lockId);
    this.#scoped.delete(lockId);
  }

  /** Runs `work` so that it, and all that it starts, acts under the lock until that is removed. */
  within<T>(lock: Lock, work: () => T): T {
    this.#scoped.add(lock.lockId);
    return entered.run([lock, ...this.scope], work);
  }

  /** The locks that the running task is within. Only this client's count for its calls. */
  get scope(): readonly Lock[] {
    return entered.getStore() ?? [];
  }

  /** The id of the innermost lock in `scope` that covers one of the paths, and is not shared there. */
  idFor({ volume, paths }: Reach, scope = this.scope): string | undefined {
    const isCovering = (lock: Lock) => isOn(lock, volume) && paths.some((path) => allowsChange(lock, path));
    return scope.find((lock) => this.#scoped.has(lock.lockId) && isCovering(lock))?.lockId;
  }

  /** Makes a change under the lock that its options name, or else under that of its scope. */
  async under<T>(
    reach: Reach,
    options: { readonly lockId?: string },
    change: (lockId: string | undefined) => Promise<T>,
  ): Promise<T> {
    const lockId = options.lockId ?? this.idFor(reach);
    try {
      return await change(lockId);
    } catch (error) {
      throw this.explained(error, reach, lockId);
    }
  }

  /** Adds to a LOCK_TIMEOUT that this client itself has a lock in the way, other than the one that the call used. */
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
const allowsChange = (lock: Lock, path: string): boolean =>
  targetsOf(lock).some((target) => target.mode !== LockMode.SHARED && covers(target, path));
