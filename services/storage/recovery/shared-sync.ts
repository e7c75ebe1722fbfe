import type { Volume } from "../../volume/volume.js";

/**
 * Coalesces flushes of the whole file system. The first call starts a flush at once, and all calls that arrive during
 * it share the next flush. For many small files, this is much faster than an fsync of each.
 */
export class SharedSync {
  private underWay: Promise<void> = Promise.resolve();
  private next: Promise<void> | undefined;

  constructor(private readonly volume: Volume) {}

  /** Resolves when what was written before this call is durable. Throws DurabilityError. */
  sync(): Promise<void> {
    this.next ??= this.underWay.then(() => {
      this.next = undefined;
      this.underWay = this.volume.syncAll();
      return this.underWay;
    });
    return this.next;
  }
}
