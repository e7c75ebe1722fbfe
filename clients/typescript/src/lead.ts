import { randomUUID } from "node:crypto";
import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { type Lock, LockMode, LockService } from "./gen/safefile/v1/lock_service_pb.js";
import { type HeldLock, RELEASE_MS } from "./held-lock.js";
import type { LockOptions, Locks } from "./locks.js";
import { Loop } from "./loop.js";
import { backoffMsOf, ONE_ATTEMPT } from "./retry.js";
import { isReason, SafefileError } from "./safefile-error.js";
import { LinkedAbort, pause } from "./signals.js";
import { type TroubleOptions, TroubleReporter } from "./trouble.js";

export type LeadOptions = Pick<LockOptions, "ttlMs" | "owner" | "labels" | "volume" | "signal"> & TroubleOptions;

/** One term of a leader. */
export interface Term extends Pick<HeldLock, "lockId" | "fencingToken"> {
  /** Aborted when the lead is lost, `lead` is cancelled or the client is closed. The work should then end. */
  readonly signal: AbortSignal;
}

/** How a term has ended. After `trouble`, the leader stands again. */
type Ending<T> = { value: T } | { error: unknown } | { trouble: unknown };

const AWAY: ReadonlySet<Code> = new Set([Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.UNAUTHENTICATED]);

/** Runs `work` under the lock `name`, and again after each loss of that lock or of the service. */
export async function lead<T>(
  locks: Locks,
  channel: Channel,
  name: string,
  work: (term: Term) => T | Promise<T>,
  { onTrouble, ...options }: LeadOptions,
): Promise<T> {
  using stop = new LinkedAbort(options.signal, channel.closing);
  const { signal } = stop;
  const reporter = new TroubleReporter(`lead of ${JSON.stringify(name)}`, onTrouble);
  const loop = new Loop(channel.policy, reporter, signal);
  for (;;) {
    // A request that does not wait shows at once whether the service accepts it.
    const lockWaitMs = loop.isRunning && !loop.isFailing ? undefined : 0;
    const term: { lockId?: string; ending?: Ending<T> } = {};
    const serve = async (held: HeldLock): Promise<void> => {
      term.lockId = held.lockId;
      loop.recovered();
      using lost = new LinkedAbort(held.signal);
      using _told = channel.locks.onLoss(held.lockId, (loss) => lost.abort(loss));
      term.ending = await serveTerm(held, work, { lost: lost.signal, stop: signal }, reporter);
    };
    // With a request id of its own, a standby sends no release after each failed attempt.
    const refusal = await locks
      .withLock(name, serve, { ...options, ...ONE_ATTEMPT, lockWaitMs, signal, requestId: randomUUID() })
      .catch((error: unknown) => error);
    const { lockId, ending = { trouble: refusal } } = term;
    // If this release fails, the lock expires.
    if (lockId && channel.isClosed)
      await channel.afterClose(LockService.method.releaseLock, { lockId }, RELEASE_MS).catch(() => undefined);
    if ("error" in ending) throw ending.error;
    loop.throwIfCancelled();
    if ("value" in ending) return ending.value;
    if (isReason(refusal, "LOCK_TIMEOUT")) {
      loop.recovered();
      if (lockWaitMs !== 0) await pause(backoffMsOf(channel.policy, 1), signal);
    } else await loop.after(ending.trouble, lockId !== undefined);
  }
}

async function serveTerm<T>(
  held: HeldLock,
  work: (term: Term) => T | Promise<T>,
  { lost, stop }: { readonly lost: AbortSignal; readonly stop: AbortSignal },
  reporter: TroubleReporter,
): Promise<Ending<T>> {
  using term = new LinkedAbort(lost, stop);
  const isLost = (): boolean => hasEnded(held) || lost.aborted;
  try {
    term.signal.throwIfAborted();
    const value = await work({ signal: term.signal, lockId: held.lockId, fencingToken: held.fencingToken });
    return isLost() ? { trouble: lost.reason } : { value };
  } catch (error) {
    const said = causesOf(error).find((cause) => cause instanceof SafefileError);
    const isTold = term.signal.aborted && (error === term.signal.reason || isCancellation(error));
    if (stop.aborted) return isTold ? { trouble: error } : { error };
    const isOver = said && ((AWAY.has(said.code) && said.reason !== "LOCK_TIMEOUT") || (await isLossOf(held, said)));
    if (!isOver && !isLost()) return { error };
    if (!isOver && !isTold) reporter.workFailed(error);
    // Tasks that the work has left behind must end before the next term.
    term.abort(error);
    return { trouble: isOver ? said : lost.reason };
  }
}

function hasEnded(held: HeldLock): boolean {
  try {
    held.throwIfLost();
    return false;
  } catch {
    return true;
  }
}

/** The error and its causes, the outermost first. */
function causesOf(error: unknown): unknown[] {
  const causes = new Set([error]);
  for (const each of causes) if (each instanceof Error && each.cause !== undefined) causes.add(each.cause);
  return [...causes];
}

const isCancellation = (error: unknown): boolean =>
  error instanceof SafefileError
    ? error.code === Code.CANCELLED
    : error instanceof Error && error.name === "AbortError";

/** Whether a change failed because this lock has ended. If the error names no lock, the release tells. */
async function isLossOf(held: HeldLock, error: unknown): Promise<boolean> {
  if (!isReason(error, "LOCK_LOST") && !isReason(error, "LOCK_FENCED")) return false;
  return error.metadata.lock_id === held.lockId || !(await held.release().catch(() => false));
}

/** The exclusive client lock of exactly this path. A listing also has the locks above and below it. */
export async function leader(locks: Locks, name: string, options: CallOptions): Promise<Lock | undefined> {
  for await (const { lock } of locks.list({ ...options, path: name, clientLocksOnly: true }))
    if (
      lock?.lockId &&
      lock.targets.some(
        ({ target }) => target?.path.normalize() === name.normalize() && target.mode === LockMode.EXCLUSIVE,
      )
    )
      return lock;
  return undefined;
}
