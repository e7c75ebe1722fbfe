import type { Volume } from "../volume/volume.js";

/** A flush by another writer waits for one that is under way, so that must be short. */
export const UNFLUSHED_BYTES_MAX = 8 * 1024 * 1024;
/** What the smallest file brings to the disk. */
const FILE_BYTES_MIN = 4096;

/** Flushes a local volume while files are staged in bulk. To start the write-back of each would take as long as to write it. */
export class Flushes {
  private unflushedBytes = 0;
  private flushed: Promise<void> = Promise.resolve();

  constructor(private readonly volume: Pick<Volume, "syncAll">) {}

  /** Takes the sizes of new files. It waits only when the disk is a whole flush behind. */
  async add(sizes: readonly number[]): Promise<void> {
    for (const sizeBytes of sizes) this.unflushedBytes += Math.max(FILE_BYTES_MIN, sizeBytes);
    if (this.unflushedBytes < UNFLUSHED_BYTES_MAX) return;
    this.unflushedBytes = 0;
    const before = this.flushed;
    this.flushed = before.then(() => this.volume.syncAll());
    this.flushed.catch(() => undefined); // the next `await` reports it
    await before;
  }

  /** Throws if a flush has failed: the next one may succeed all the same (I10). */
  end(): Promise<void> {
    return this.flushed;
  }
}
