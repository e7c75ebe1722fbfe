/**
 * The interval of the detector's timer. Silence is counted in ticks and not by the clock, so a pause of this process is
 * not mistaken for a silent replica.
 */
const TICK_MS = 250;
const CHECK_AFTER_TICKS = 2_000 / TICK_MS;
export const SILENT_MS = 5_000;
const SILENT_AFTER_TICKS = SILENT_MS / TICK_MS;

export interface SilenceDependencies {
  /** The replicas at which calls are open; undefined for a call that has no connection yet. */
  awaited(): readonly (string | undefined)[];
  /** Starts a health check. Returns the function that ends it. */
  check(address: string, onAnswer: () => void): () => void;
  onSilent(address: string): void;
}

/** Detects replicas that have an unanswered call and send nothing, not even in response to a health check. */
export class SilenceDetector {
  readonly #quiet = new Map<string, { ticks: number; endCheck?: () => void }>();
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly dependencies: SilenceDependencies) {}

  /** Called when a call begins. The timer stops by itself when no answer is owed. */
  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
  }

  /**
   * Starts timing the silence of a replica that owes an answer. Only `heard` stops the timing; the end of the call does
   * not. Otherwise a hung replica would never be detected if all calls time out in less than SILENT_MS.
   */
  expect(address: string): void {
    if (!this.#quiet.has(address)) this.#quiet.set(address, { ticks: 0 });
  }

  heard(address: string): void {
    const endCheck = this.#quiet.get(address)?.endCheck;
    this.#quiet.delete(address);
    endCheck?.();
  }

  stop(): void {
    for (const address of this.#quiet.keys()) this.heard(address);
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #tick(): void {
    const awaited = this.dependencies.awaited();
    for (const address of awaited) if (address !== undefined) this.expect(address);
    for (const [address, quiet] of this.#quiet) {
      quiet.ticks += 1;
      if (quiet.ticks === CHECK_AFTER_TICKS)
        quiet.endCheck = this.dependencies.check(address, () => this.heard(address));
      if (quiet.ticks < SILENT_AFTER_TICKS) continue;
      this.heard(address);
      this.dependencies.onSilent(address);
    }
    if (awaited.length === 0 && this.#quiet.size === 0) this.stop();
  }
}
