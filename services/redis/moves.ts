import { IndexUnavailableError, LockUnavailableError, redisFailureIn } from "../errors/index.js";
import { retry } from "../model/async/waiting.js";

/** The pause before a refused call is retried. The cluster client of ioredis uses the same pause after TRYAGAIN. */
const AGAIN_MS = 100;

/**
 * Whether a call was refused because the volume's Redis keys are moving to another server, or have just moved.
 *
 * While a cluster migrates a slot, the old node answers ASK if it lacks a key that a command declares. Our Lua scripts
 * declare only the keys' common prefix, which never exists as a key, so all scripts are refused during the migration.
 * That is desirable: until it ends, neither node has all the keys that a script reads.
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
