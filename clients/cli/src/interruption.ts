import { setMaxListeners } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";

/** The signals that end a Unix program. At SIGUSR1, Node would open a port for its debugger instead. */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGALRM", "SIGUSR1", "SIGUSR2"] as const;
/** How long a command has after a signal to cancel its calls, remove its temporary files and say how far it got. */
const WIND_UP_MS_MAX = 5_000;

/** The reason of a command's aborted signal. */
export class Interrupted extends Error {
  /** Set by a command that must wait for other programs to end, however long they take. */
  isPatient = false;

  constructor(readonly signalName: NodeJS.Signals) {
    super(`Interrupted by ${signalName}.`);
  }
}

/** Turns the first signal to this process into the abort of `signal`. A second Ctrl-C ends the process at once. */
export class Interruption {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;

  constructor() {
    // Every call in flight listens to this signal, and Node 20 warns above ten listeners.
    setMaxListeners(0, this.signal);
    for (const name of SIGNALS) process.on(name, () => this.#receive(name));
  }

  /**
   * Called when the command has ended. After Ctrl-C the process exits with the command's own code. Any other signal is
   * raised again, so that the sender sees the process die of it.
   */
  end(): void {
    if (!this.signal.aborted) return;
    const { signalName } = this.signal.reason as Interrupted;
    // Node cannot exit while one of its threads waits for the other end of a named pipe.
    const isStuck = process.getActiveResourcesInfo().some((resource) => resource.startsWith("FSReq"));
    if (signalName !== "SIGINT" || isStuck) dieOf(signalName);
    // Node cannot exit with output pending on stdout either, so set a time limit.
    else dieLater(signalName);
  }

  #receive(name: NodeJS.Signals): void {
    if (!this.signal.aborted) {
      const reason = new Interrupted(name);
      this.#controller.abort(reason);
      if (!reason.isPatient && name !== "SIGINT") dieLater(name);
    } else if (name === "SIGINT") dieOf(name);
  }
}

function dieLater(name: NodeJS.Signals): void {
  setTimeout(() => dieOf(name), WIND_UP_MS_MAX).unref();
}

function dieOf(name: NodeJS.Signals): void {
  process.removeAllListeners(name);
  process.kill(process.pid, name);
}

/**
 * Lets pending signal handlers run, and throws if a signal has arrived. Ctrl-C also ends other programs, and Node may
 * see their exit before its own signal.
 */
export async function signalsSeen(signal: AbortSignal): Promise<void> {
  await nextTurn();
  await nextTurn();
  signal.throwIfAborted();
}

/** Waits for something that cannot be cancelled, but no longer than until the signal: then it throws the reason. */
export function unlessInterrupted<T>(waiting: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const leave = (): void => reject(signal?.reason);
    if (signal?.aborted) leave();
    signal?.addEventListener("abort", leave, { once: true });
    waiting.then(resolve, reject).finally(() => signal?.removeEventListener("abort", leave));
  });
}
