import type { Volume } from "../volume/volume.js";

/** Bounds the duration of one flush, because the fsyncs of other writers wait for it. */
export const UNFLUSHED_BYTES_MAX = 8 * 1024 * 1024;
/** Even the smallest file dirties one block. */
const FILE_BYTES_MIN = 4096;

/**
 * Flushes a local file system periodically while files are staged in bulk. Starting the write-back of each file
 * separately would cost as much as writing it.
 */
export class Flushes {
  private unflushedBytes = 0;
  private flushed: Promise<void> = Promise.resolve();

  constructor(private readonly volume: Pick<Volume, "syncAll">) {}

  /** Counts newly staged files, and starts a flush when one is due. Waits only for the previous flush. */
  async add(sizes: readonly number[]): Promise<void> {
    for (const sizeBytes of sizes) this.unflushedBytes += Math.max(FILE_BYTES_MIN, sizeBytes);
    if (this.unflushedBytes < UNFLUSHED_BYTES_MAX) return;
    this.unflushedBytes = 0;
    const before = this.flushed;
    this.flushed = before.then(() => this.volume.syncAll());
    this.flushed.catch(() => undefined); // the next `await` reports it
    await before;
  }

  /** Throws if any flush has failed. A later flush may succeed although the data is lost (I10). */
  end(): Promise<void> {
    return this.flushed;
  }
}
