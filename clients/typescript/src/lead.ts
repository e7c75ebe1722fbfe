import { Backoff } from "./backoff.js";
import type { CallOptions } from "./call-options.js";
import { cancelled } from "./channel.js";
import { type Lock, LockMode } from "./gen/safefile/v1/lock_service_pb.js";
import type { HeldLock } from "./held-lock.js";
import type { LockOptions, Locks } from "./locks.js";
import { isReason } from "./safefile-error.js";
import { LinkedAbort } from "./signals.js";

export type LeadOptions = Pick<LockOptions, "ttlMs" | "owner" | "labels" | "volume" | "signal">;

/** One term of a leader. */
export interface Term extends Pick<HeldLock, "lockId" | "fencingToken"> {
  /** Aborted when the lead is lost, `lead` is cancelled or the client is closed. The work should then end. */
  readonly signal: AbortSignal;
}

/** Runs `work` under the lock `name`, and again after each loss of that lock. */
export async function lead<T>(
  locks: Locks,
  closing: AbortSignal,
  name: string,
  work: (term: Term) => T | Promise<T>,
  options: LeadOptions,
): Promise<T> {
  using stop = new LinkedAbort(options.signal, closing);
  const { signal } = stop;
  const backoff = new Backoff(signal);
  const serve = async (held: HeldLock): Promise<{ value: T } | { error: unknown }> => {
    backoff.reset();
    using term = new LinkedAbort(held.signal, signal);
    try {
      term.signal.throwIfAborted();
      return { value: await work({ signal: term.signal, lockId: held.lockId, fencingToken: held.fencingToken }) };
    } catch (error) {
      if (!(await isLossOf(held, error))) return { error };
      term.abort(error);
      throw error;
    }
  };
  for (;;) {
    // `withLock` throws LOCK_LOST if the lock was lost meanwhile, however the work has ended.
    const ended = await locks.withLock(name, serve, { ...options, signal }).catch((error) => {
      if (isReason(error, "LOCK_TIMEOUT")) backoff.reset();
      return backoff.after(error);
    });
    if (signal.aborted) throw cancelled(signal, undefined, undefined);
    if (!ended) continue;
    if ("error" in ended) throw ended.error;
    return ended.value;
  }
}

/** Whether a change failed because this lock has ended. If the error names no lock, the release tells. */
async function isLossOf(held: HeldLock, error: unknown): Promise<boolean> {
  if (!isReason(error, "LOCK_LOST") && !isReason(error, "LOCK_FENCED")) return false;
  return error.metadata.lock_id === held.lockId || !(await held.release().catch(() => false));
}

/** The exclusive client lock of exactly this path. A listing also has the locks above and below it. */
export async function leader(locks: Locks, name: string, options: CallOptions): Promise<Lock | undefined> {
  for await (const { lock } of locks.list({ ...options, path: name, clientLocksOnly: true }))
    if (lock?.lockId && lock.targets.some(({ target }) => target?.path === name && target.mode === LockMode.EXCLUSIVE))
      return lock;
  return undefined;
}
