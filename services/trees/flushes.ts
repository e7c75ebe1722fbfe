import type { Volume } from "../volume/volume.js";

/**
 * How many written bytes trigger a flush. This keeps each flush short, since the fsyncs of other writers wait for it.
 */
export const UNFLUSHED_BYTES_MAX = 8 * 1024 * 1024;
/** The minimum size that a file counts as, because even the smallest file dirties one block. */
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

  /**
   * Waits for all flushes, and throws if any has failed. The caller cannot rely on its own final flush for that, which
   * may succeed although an earlier one has lost data (I10).
   */
  end(): Promise<void> {
    return this.flushed;
  }
}
