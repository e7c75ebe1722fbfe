import type { ChildProcess } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

/** How long an interrupted test may take to end what it has started. */
const WIND_UP_MS_MAX = 30_000;
const IS_TEST = process.env.NODE_TEST_CONTEXT !== undefined;

/**
 * Ends everything that a test has started, in reverse order: a replica stops before its Redis, and before the directory
 * it writes to is removed. One failure does not keep the others from ending.
 */
export class Cleanup {
  /** Those that have something to end, the oldest first. */
  static readonly #open = new Set<Cleanup>();
  static #isInterrupted = false;
  readonly #ends: Array<() => unknown> = [];
  #ending: Promise<void> | undefined;

  /** Ends all that an interrupted test has started. Mounts, namespaces and daemons would outlive its process. */
  static async endAll(): Promise<void> {
    Cleanup.#isInterrupted = true;
    while (Cleanup.#open.size > 0) {
      const newest = [...Cleanup.#open].at(-1)!;
      await newest.#ending?.catch(() => undefined);
      await newest.#endEach().catch(console.error);
    }
  }

  /** Ends everything when the test ends, whether it passed or not. With `{ after }`, when its file ends. */
  static of(t: { after(end: () => Promise<void>): void }): Cleanup {
    const cleanup = new Cleanup();
    t.after(() => cleanup.end());
    return cleanup;
  }

  defer(end: () => unknown): void {
    this.#ends.push(end);
    if (!IS_TEST) return;
    Cleanup.#open.add(this);
    watch();
  }

  /** Returns `opened`, and closes it at the end. */
  closing<T extends { close(): unknown }>(opened: T): T {
    this.defer(() => opened.close());
    return opened;
  }

  end(): Promise<void> {
    // The file's next test must not begin.
    if (Cleanup.#isInterrupted) return new Promise(() => undefined);
    this.#ending = this.#endEach();
    return this.#ending;
  }

  async #endEach(): Promise<void> {
    const failures: unknown[] = [];
    for (let end = this.#ends.pop(); end !== undefined; end = this.#ends.pop()) {
      try {
        await end();
      } catch (failure) {
        failures.push(failure);
      }
    }
    Cleanup.#open.delete(this);
    if (failures.length === 1) throw failures[0];
    if (failures.length > 1) throw new AggregateError(failures, "several things did not end");
  }
}

const living = new Set<ChildProcess>();

/** Ends a child process when this process ends, even after an exception, a timeout or an interrupt. */
export function endWithParent(child: ChildProcess): void {
  if (living.size === 0) watch();
  living.add(child);
  child.once("exit", () => living.delete(child));
}

let watching = false;

function watch(): void {
  if (watching) return;
  watching = true;
  process.once("exit", killLiving);
  let windingUp: Promise<void> | undefined;
  for (const [signal, code] of [
    ["SIGTERM", 143],
    ["SIGINT", 130],
  ] as const) {
    process.on(signal, async () => {
      // After Ctrl-C, both the terminal and the runner send a signal.
      windingUp ??= Promise.race([Cleanup.endAll(), sleep(WIND_UP_MS_MAX)]);
      await windingUp;
      killLiving();
      process.exit(code);
    });
  }
}

function killLiving(): void {
  for (const child of living) child.kill("SIGKILL");
}
