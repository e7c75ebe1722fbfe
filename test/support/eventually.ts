/** The two ways in which a test waits: for assertions to hold, and for a condition. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** It only ends what hangs. A test whose subject is a time gives its own limit. */
const WAIT_MS_MAX = 120_000;
const PAUSE_MS_MIN = 2;
const PAUSE_MS_MAX = 100;
/** `until` pauses for this part of the time so far, so short waits end at once and long ones cost little. */
const PAUSE_SHARE = 0.05;

/** Repeats `check` until it does not throw. After `msMax`, it throws the last error. */
export async function eventually<T>(check: () => T | Promise<T>, msMax = WAIT_MS_MAX): Promise<T> {
  for (const endMs = performance.now() + msMax; ; await sleep(PAUSE_MS_MAX)) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
  }
}

type Wait<T> = [poll: () => T | Promise<T>, msMax?: number];

/** Repeats `poll` until its result is truthy, and returns that. An error ends the wait at once. */
export async function until<T>(...given: Wait<T> | [what: string, ...Wait<T>]): Promise<NonNullable<T>> {
  const [poll, msMax = WAIT_MS_MAX] = (typeof given[0] === "string" ? given.slice(1) : given) as Wait<T>;
  for (const startMs = performance.now(); ; ) {
    const found = await poll();
    if (found) return found;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > msMax) assert.fail(`not within ${msMax} ms: ${given[0]}`);
    await sleep(Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN + PAUSE_SHARE * waitedMs));
  }
}
