/** Helpers for waiting and retrying. They use the global timers and clock, so that tests can replace those. */

/** How long `until` and `retry` go on. The first attempt is always made, and none is cut short. */
export interface RetryLimits {
  readonly attemptsMax?: number;
  /** The time limit. If an attempt fails after this much time has passed, no further attempt is made. */
  readonly msMax?: number;
  /** The pause after the attempt of that number, counted from 1. */
  readonly pauseMs?: number | ((attempt: number) => number);
  /** Ends the wait between two attempts, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** False if a pause must not keep the process alive. */
  readonly ref?: boolean;
}

type Poll<T> = (attempt: number) => T | undefined | false | Promise<T | undefined | false>;

/** Resolves to true after `ms`, or to false as soon as `signal` is aborted. */
export async function pause(ms: number, signal?: AbortSignal, ref = true): Promise<boolean> {
  await waitFor(new Promise(() => undefined), ms, signal, ref);
  return !signal?.aborted;
}

/** Calls `poll` until it finds something other than undefined or false. Undefined when the retry limits are reached. */
export function until<T>(retryLimits: RetryLimits & { attemptsMax?: never; msMax?: never }, poll: Poll<T>): Promise<T>;
export function until<T>(retryLimits: RetryLimits, poll: Poll<T>): Promise<T | undefined>;
export async function until<T>(retryLimits: RetryLimits, poll: Poll<T>): Promise<T | undefined> {
  const beganMs = performance.now();
  for (let attempt = 1; ; attempt++) {
    const found = await poll(attempt);
    if (found !== undefined && found !== false) return found;
    if (!(await goesOn(retryLimits, attempt, beganMs))) return undefined;
  }
}

/** Retries `call` while `mayPass` says that its error is transient. Throws the last error at the retry limits. */
export async function retry<T>(
  retryLimits: RetryLimits,
  mayPass: (error: unknown, attempt: number) => boolean | Promise<boolean>,
  call: (attempt: number) => Promise<T>,
): Promise<T> {
  const beganMs = performance.now();
  for (let attempt = 1; ; attempt++)
    try {
      return await call(attempt);
    } catch (error) {
      if (!(await mayPass(error, attempt)) || !(await goesOn(retryLimits, attempt, beganMs))) throw error;
    }
}

async function goesOn(retryLimits: RetryLimits, attempt: number, beganMs: number): Promise<boolean> {
  const { attemptsMax = Infinity, msMax = Infinity, pauseMs = 0, signal, ref } = retryLimits;
  if (attempt >= attemptsMax || performance.now() - beganMs >= msMax) return false;
  const ms = typeof pauseMs === "number" ? pauseMs : pauseMs(attempt);
  if (ms > 0) await pause(ms, signal, ref);
  signal?.throwIfAborted();
  return true;
}

/**
 * Returns true when `work` succeeds, and rethrows its failure. Returns false after `msMax` or an abort, without
 * cancelling `work`.
 */
export function waitFor(work: Promise<unknown>, msMax: number, signal?: AbortSignal, ref = true): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const leave = (): void => resolve(false);
  const timer = msMax === Infinity ? undefined : setTimeout(leave, msMax);
  if (!ref) timer?.unref();
  if (signal?.aborted) leave();
  else signal?.addEventListener("abort", leave);
  work.then(() => resolve(true), reject);
  return promise.finally(() => {
    clearTimeout(timer);
    signal?.removeEventListener("abort", leave);
  });
}

/** Returns the result of `work`. Throws `late()` after `msMax`, or the signal's reason after an abort. */
export async function within<T>(
  msMax: number,
  work: Promise<T>,
  signal?: AbortSignal,
  late = () => new Error(`it took longer than ${msMax} ms`),
): Promise<T> {
  if (await waitFor(work, msMax, signal)) return await work;
  throw signal?.aborted ? signal.reason : late();
}

/** Waits for `work`, unless `signal` is aborted first. The work then goes on, and its failure is ignored. */
export const abandoning = <T>(work: Promise<T>, signal?: AbortSignal): Promise<T> => within(Infinity, work, signal);
