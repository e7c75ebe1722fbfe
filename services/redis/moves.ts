import { IndexUnavailableError, LockUnavailableError, redisFailureIn } from "../errors/index.js";
import { retry } from "../model/waiting.js";

/** The pause before a refused call is repeated: that of the `Cluster` of ioredis after TRYAGAIN. */
const AGAIN_MS = 100;

/**
 * Whether a call was refused because the keys of the volume are moving to another server, or have just moved.
 *
 * While a cluster moves their slot, the old node refuses every script with ASK, since the one key that a script names
 * is only the prefix of those that it uses. That is as it should be: neither node has all of them then.
 */
export const isRefusedByMove = (error: unknown): boolean =>
  (error instanceof IndexUnavailableError || error instanceof LockUnavailableError) &&
  redisFailureIn(error)?.isMove === true;

/** Repeats `attempt` while a move refuses it, for up to `waitMs`. Each attempt gets the time that is left. */
export async function acrossMove<T>(
  waitMs: number,
  signal: AbortSignal,
  attempt: (leftMs: number) => Promise<T>,
): Promise<T> {
  const endMs = performance.now() + waitMs;
  const left = (): number => Math.max(0, Math.floor(endMs - performance.now()));
  const mayPass = (error: unknown): boolean => isRefusedByMove(error) && left() > 0;
  const pauseMs = (): number => Math.min(AGAIN_MS, left());
  return await retry({ pauseMs, signal }, mayPass, (number) => attempt(number === 1 ? waitMs : left()));
}
