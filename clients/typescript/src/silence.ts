import type { Connection } from "./connection.js";

/**
 * The interval of the detector's timer. Silence is counted in ticks and not by the clock, so a pause of this process is
 * not mistaken for a silent replica.
 */
const TICK_MS = 250;
const CHECK_AFTER_TICKS = 2_000 / TICK_MS;
/** With several addresses: how long the check on the connection itself may take before a new connection gets one. */
const APART_TICKS = 500 / TICK_MS;
/** How long a health check may go unanswered. */
const PATIENCE_TICKS = 3_000 / TICK_MS;
const PATIENCE_TICKS_MAX = 16 * PATIENCE_TICKS;
/** The patience returns to its first value after this long without a slow health check. */
const CALM_MS = 30_000;
/** How long a new connection is tried, since a balancer may have given it to the dead replica. */
const RENEW_TICKS = 1_500 / TICK_MS;
/** A replica that wakes up answers both connections within this time. */
const LEAD_TICKS = 1_000 / TICK_MS;

/** Starts a health check. Returns the function that ends it. */
type Check = (connection: Connection, onAnswer: () => void) => () => void;

export interface SilenceDependencies {
  /** Called at each tick. Returns the connections with open calls; undefined for calls that have none yet. */
  awaited(): readonly (Connection | undefined)[];
  /** Whether the client knows another address. */
  hasAlternative(connection: Connection): boolean;
  /** On a new connection to the same replica. */
  readonly checkReplica: Check;
  /** On the connection itself. */
  checkConnection(connection: Connection, onAnswer: () => void, onRefused: () => void): () => void;
  /** On a new connection to the client's one address, which may lead to another replica. */
  readonly checkAddress: Check;
  onSilent(connection: Connection, silentMs: number): void;
}

/** The silence of one connection, in ticks since it began. */
interface Quiet {
  readonly isAlone: boolean;
  ticks: number;
  /** When a call was last open. */
  awaitedTick: number;
  /** When a new connection to the one address answered. */
  answeredTick?: number;
  endCheck?: () => void;
  endNewCheck?: () => void;
}

/**
 * Detects connections that have an unanswered call and bring nothing, not even the answer to a health check. With one
 * address that is not enough, because its only replica may be slow: a new connection must have answered meanwhile.
 */
export class SilenceDetector {
  readonly #quiet = new Map<Connection, Quiet>();
  #timer: NodeJS.Timeout | undefined;
  /** With one address. On a slow link the check waits behind an upload, so each failover doubles this. */
  #patienceTicks = PATIENCE_TICKS;
  #slowMs = 0;

  constructor(private readonly dependencies: SilenceDependencies) {}

  /** Called when a call begins. The timer stops by itself when no answer is owed. */
  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
  }

  /**
   * Starts timing the silence of a replica that owes an answer. The end of the call does not stop the timing. Otherwise
   * a hung replica would never be detected if all calls have short deadlines.
   */
  expect(connection: Connection): void {
    const quiet = this.#quiet.get(connection);
    if (quiet) quiet.awaitedTick = quiet.ticks;
    else
      this.#quiet.set(connection, { isAlone: !this.dependencies.hasAlternative(connection), ticks: 0, awaitedTick: 0 });
  }

  heard(connection: Connection): void {
    const quiet = this.#quiet.get(connection);
    this.#quiet.delete(connection);
    quiet?.endCheck?.();
    quiet?.endNewCheck?.();
  }

  stop(): void {
    for (const connection of this.#quiet.keys()) this.heard(connection);
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #tick(): void {
    const awaited = this.dependencies.awaited();
    for (const connection of awaited) if (connection) this.expect(connection);
    for (const [connection, quiet] of this.#quiet) {
      const checkedTicks = ++quiet.ticks - CHECK_AFTER_TICKS;
      if (checkedTicks === 0) this.#check(connection, quiet);
      else if (checkedTicks > 0 && quiet.isAlone) this.#compare(connection, quiet, checkedTicks);
      else if (checkedTicks === APART_TICKS)
        quiet.endNewCheck = this.dependencies.checkReplica(connection, () => this.heard(connection));
      else if (checkedTicks >= PATIENCE_TICKS) this.#giveUp(connection, quiet);
    }
    if (awaited.length === 0 && this.#quiet.size === 0) this.stop();
  }

  /** A healthy replica answers this check, so an idle client opens no connections. */
  #check(connection: Connection, quiet: Quiet): void {
    const onAnswer = () => this.heard(connection);
    // A new connection to the one address may lead elsewhere, so only keepalive guards the calls after a GOAWAY.
    const onRefused = quiet.isAlone ? onAnswer : () => connection.reopen();
    quiet.endCheck = this.dependencies.checkConnection(connection, onAnswer, onRefused);
  }

  /** Compares a connection whose check is unanswered with new connections to the same address. */
  #compare(connection: Connection, quiet: Quiet, checkedTicks: number): void {
    if (performance.now() - this.#slowMs > CALM_MS) this.#patienceTicks = PATIENCE_TICKS;
    this.#slowMs = performance.now();
    if (quiet.answeredTick !== undefined) {
      if (checkedTicks < this.#patienceTicks || quiet.ticks - quiet.answeredTick <= LEAD_TICKS) return;
      this.#patienceTicks = Math.min(PATIENCE_TICKS_MAX, 2 * this.#patienceTicks);
      this.#giveUp(connection, quiet);
    } else if (quiet.ticks - quiet.awaitedTick > CHECK_AFTER_TICKS + PATIENCE_TICKS) {
      // No call waits any more, and the checks would keep the process alive.
      this.heard(connection);
    } else if (checkedTicks % RENEW_TICKS === 1) {
      quiet.endNewCheck?.();
      quiet.endNewCheck = this.dependencies.checkAddress(connection, () => {
        quiet.answeredTick = quiet.ticks;
      });
    }
  }

  #giveUp(connection: Connection, { ticks }: Quiet): void {
    this.heard(connection);
    this.dependencies.onSilent(connection, ticks * TICK_MS);
  }
}
