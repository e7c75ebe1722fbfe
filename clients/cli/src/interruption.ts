import { setMaxListeners } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * The signals to handle: those that normally end a Unix program. SIGUSR1 needs a handler, too, because Node would
 * otherwise open its debugger port.
 */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGALRM", "SIGUSR1", "SIGUSR2"] as const;
/** How long a command has after a signal to cancel its calls, remove its temporary files and say how far it got. */
const WIND_UP_MS_MAX = 5_000;

/** The `reason` of the command's AbortSignal after the process has received a Unix signal. */
export class Interrupted extends Error {
  /**
   * Disables the WIND_UP_MS_MAX limit. A command sets it if it must wait for child processes, however long they take.
   */
  isPatient = false;

  constructor(readonly signalName: NodeJS.Signals) {
    super(`Interrupted by ${signalName}.`);
  }
}

/** Aborts `signal` when the process receives its first Unix signal. A second Ctrl-C ends the process at once. */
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
    // Node cannot exit normally while a file system call blocks a thread, as the open of a named pipe does. In that
    // case SIGINT is raised again, too.
    const isStuck = process.getActiveResourcesInfo().some((resource) => resource.startsWith("FSReq"));
    if (signalName !== "SIGINT" || isStuck) dieOf(signalName);
    // Otherwise let the process exit normally. Output that nobody reads from stdout could block that exit forever, so
    // raise the signal after WIND_UP_MS_MAX.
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
 * Lets pending signal handlers run, and throws if a signal has arrived. Call this after reading another program's
 * output to its end. In `dump | safefile put - x`, Ctrl-C kills `dump` too, and Node may see the end of the input
 * before its own SIGINT. Without this check, the truncated input would be stored as if it were complete.
 */
export async function signalsSeen(signal: AbortSignal): Promise<void> {
  await nextTurn();
  await nextTurn();
  signal.throwIfAborted();
}

/** Waits for a promise that cannot be cancelled. If `signal` aborts first, rejects with the signal's reason. */
export function unlessInterrupted<T>(waiting: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const leave = (): void => reject(signal?.reason);
    if (signal?.aborted) leave();
    signal?.addEventListener("abort", leave, { once: true });
    waiting.then(resolve, reject).finally(() => signal?.removeEventListener("abort", leave));
  });
}
