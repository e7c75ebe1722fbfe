import { setTimeout as sleep } from "node:timers/promises";

const WAIT_MS_MAX = 60_000;

/** Repeats `check` until it passes. Throws its last failure when that takes too long. */
export async function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  for (const untilMs = performance.now() + WAIT_MS_MAX; ; await sleep(100)) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() > untilMs) throw error;
    }
  }
}
