import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { Notices } from "./notices.js";

/** The background work of a replica. A failed round is reported, and the next one follows. */
export class Loops {
  private readonly running: Promise<void>[] = [];

  constructor(
    private readonly log: Logger,
    private readonly notices: Notices,
    private readonly defaultMs: number,
  ) {}

  /** Does `work` every `everyMs` until `signal` is aborted. */
  repeat(what: string, signal: AbortSignal, work: () => Promise<void>, everyMs = this.defaultMs): void {
    const loop = async (): Promise<void> => {
      while (!signal.aborted) {
        await work().catch((error: unknown) => {
          this.notices.failed(error);
          this.log.warn({ error: String(error) }, `${what} failed; it is tried again`);
        });
        await sleep(everyMs, undefined, { signal, ref: false }).catch(() => undefined);
      }
    };
    this.add(loop().catch((error: unknown) => this.log.error({ err: error }, what)));
  }

  /** Adds work that repeats itself. */
  add(loop: Promise<void>): void {
    this.running.push(loop);
  }

  async ended(): Promise<void> {
    await Promise.all(this.running);
  }
}
