import type { SafefileError } from "./safefile-error.js";

/** Why `follow` may have a stale state, or `lead` cannot stand for election. Both keep trying. */
export interface Trouble {
  /** The time of the first failure. */
  readonly since: Date;
  readonly error: SafefileError;
  /** The error of its own with which a leader's work ended after the lead was lost. */
  readonly workError?: unknown;
}

export interface TroubleOptions {
  /**
   * Called when trouble begins or its reason changes, and with undefined when it is over. Default: trouble that lasts
   * for 10 s goes to `console.warn`.
   */
  readonly onTrouble?: (trouble: Trouble | undefined) => void;
}

/** A restart or failover is over sooner, and needs no line in the log. */
const LASTING_MS = 10_000;
const REMINDER_MS = 300_000;

/** Tells the handler, or else the log, of the trouble of one loop or watch. */
export class TroubleReporter {
  #trouble: Trouble | undefined;
  #logsAtMs = 0;
  #isLogged = false;
  #work: Pick<Trouble, "workError"> = {};

  constructor(
    private readonly subject: string,
    private readonly handler?: TroubleOptions["onTrouble"],
  ) {}

  failed(error: SafefileError, isUrgent = false): void {
    const before = this.#trouble;
    const nowMs = performance.now();
    this.#trouble = { since: before?.since ?? new Date(), error, ...this.#work };
    this.#work = {};
    if (!before) this.#logsAtMs = nowMs + LASTING_MS;
    if (this.handler) {
      if (before?.error.code !== error.code || before.error.reason !== error.reason) this.handler(this.#trouble);
    } else if (isUrgent || nowMs >= this.#logsAtMs) {
      this.#logsAtMs = nowMs + REMINDER_MS;
      this.#isLogged = true;
      this.#log(`has been failing since ${this.#trouble.since.toISOString()}, and keeps trying: ${error.message}`);
    }
  }

  recovered(): void {
    if (!this.#trouble) return;
    if (this.#isLogged) this.#log("works again.");
    this.#trouble = undefined;
    this.#isLogged = false;
    this.handler?.(undefined);
  }

  /** Logs the error that a leader's work had after the loss, and adds it to the report of that loss. */
  workFailed(workError: unknown): void {
    this.#work = { workError };
    this.#log(`was lost, and then its work failed: ${workError}`);
  }

  #log(text: string): void {
    console.warn(`safefile: ${this.subject} ${text}`);
  }
}
