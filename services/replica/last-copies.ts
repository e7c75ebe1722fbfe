import type { Logger } from "pino";
import { packUpToNow } from "../mirror/packed-time.js";
import { abandoning, pause } from "../model/async/waiting.js";
import type { Components } from "./wiring/assembly.js";

const DEAD_POLL_MS = 250;

/**
 * The step of a drain that brings the history root and the mirror up to date, after this replica's last change. Until
 * then, the newest changes are only in journals, on the disk of the files.
 */
export class LastCopies {
  /** False if a copy was left behind. */
  areComplete = true;
  private readonly begun: Promise<unknown>[] = [];

  constructor(
    private readonly components: Components,
    private readonly log: Logger,
  ) {}

  /** Returns when `limit` is aborted, at the latest. Never throws. */
  async make(limit: AbortSignal): Promise<void> {
    const { engine, mirror, audit } = this.components;
    const { roots } = engine.volume;
    if (!roots && !mirror) return;
    const ended = new AbortController();
    this.begun.push(this.endDeadPeers(ended.signal));
    // This needs no other replica. So one that hangs delays the steps below only if it has unpacked changes, too.
    const own = engine.history.barrier.seal().then(() => engine.history.pack(limit));
    await this.awaitStep(Promise.allSettled([own, audit.trail?.flush()]), limit).catch(() => undefined);
    if (roots) await this.copy("VOLUME", `history root ${roots.historyPath}`, limit, () => packUpToNow(engine, limit));
    if (mirror) await this.copy("MIRROR", `mirror ${mirror.url}`, limit, () => mirror.shipLast());
    ended.abort();
  }

  /** Resolves when the work that `make` has abandoned is over, too. */
  async ended(): Promise<void> {
    await Promise.allSettled(this.begun);
  }

  private async copy(kind: "VOLUME" | "MIRROR", name: string, limit: AbortSignal, work: () => Promise<void>) {
    try {
      limit.throwIfAborted();
      await this.awaitStep(work(), limit);
    } catch (error) {
      this.areComplete = false;
      const cause = limit.aborted ? "The time for the drain (drainMs) was over." : (error as Error).message;
      const message = `A replica has stopped while the ${name} may lack acknowledged changes. Keep the disk of the files until a running replica has caught up.`;
      this.log.error({ error: cause }, message);
      this.components.notices.incidents.report({ kind, message: `${message} ${cause}` });
    }
  }

  private awaitStep(work: Promise<unknown>, limit: AbortSignal): Promise<unknown> {
    this.begun.push(work);
    return abandoning(work, limit);
  }

  /** A barrier waits for a dead replica until it is closed, and the periodic recovery has ended with the drain. */
  private async endDeadPeers(ended: AbortSignal): Promise<void> {
    while (await pause(DEAD_POLL_MS, ended)) await this.components.engine.survivor.poll().catch(() => undefined);
  }
}
