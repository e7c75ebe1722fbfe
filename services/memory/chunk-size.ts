import { memory } from "./budget.js";

const CHUNK_BYTES = 256 * 1024;
const WIDE_BYTES = 1024 * 1024;
/** The speed is judged after each stretch of this length. Shorter passes, and socket buffers, stay below it. */
const STRETCH_BYTES = 16 * 1024 * 1024;
/** A stretch within this time is fast: about 64 MB a second. */
const FAST_MS = 250;
/** How many passes of the process have wide chunks at once. The memory budget counts only the usual size (I14). */
const WIDE_PASSES_MAX = 4;

let widePasses = 0;

/**
 * The size of the chunks in one sequential pass over a content. Each chunk costs the event loop about as much as
 * digesting 256 KiB, so a long pass that runs fast takes wider ones. A slow pass keeps the usual size, because its
 * consumer may be a caller on a slow link, who must get one chunk within its idle time.
 */
export class ChunkSize implements Disposable {
  private isWide = false;
  private stretchBytes = 0;
  private stretchStartMs = performance.now();

  /** The size of the next chunk, of which `leftBytes` remain. */
  next(leftBytes: number): number {
    if (this.isWide || this.stretchBytes >= STRETCH_BYTES) this.adjust();
    const sizeBytes = Math.min(this.isWide ? WIDE_BYTES : CHUNK_BYTES, leftBytes);
    this.stretchBytes += sizeBytes;
    return sizeBytes;
  }

  private adjust(): void {
    const nowMs = performance.now();
    const isFast = nowMs - this.stretchStartMs < FAST_MS && !memory.isTight;
    if (isFast && this.stretchBytes < STRETCH_BYTES) return;
    this.setWide(isFast && (this.isWide || widePasses < WIDE_PASSES_MAX));
    [this.stretchBytes, this.stretchStartMs] = [0, nowMs];
  }

  private setWide(isWide: boolean): void {
    widePasses += Number(isWide) - Number(this.isWide);
    this.isWide = isWide;
  }

  [Symbol.dispose](): void {
    this.setWide(false);
  }
}
