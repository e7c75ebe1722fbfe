/** Content-defined chunking by FastCDC: an edit changes the chunks around it, and no others. */
import { hash } from "node:crypto";

/** Contents up to this size are one chunk. */
export const WHOLE_BYTES_MAX = 64 * 1024;
const LARGE_BYTES = 64 * 1024 * 1024;

/** Readers do not need this table. Changing it would only end deduplication against older packs. */
const GEAR = Int32Array.from({ length: 256 }, (_, byte) => hash("sha256", Uint8Array.of(byte), "buffer").readInt32LE());

export interface Cut {
  readonly end: number;
  /** SHA-256 of the chunk, one character for each byte. */
  readonly digest: string;
}

/** Cuts `bytes`, a part of a content of `sizeBytes`. Unless it is the last part, a rest stays for the next call. */
export function cut(bytes: Uint8Array, sizeBytes: number, isLast: boolean): Cut[] {
  // Chunks of 8 KiB on average, or of 64 KiB where their number would cost too much memory.
  const bits = sizeBytes > LARGE_BYTES ? 16 : 13;
  const cuts: Cut[] = [];
  for (let start = 0; bytes.length - start >= (isLast ? 1 : 4 << bits); ) {
    const end = endOfChunk(bytes, start, bits);
    cuts.push({ end, digest: hash("sha256", bytes.subarray(start, end), "binary") });
    start = end;
  }
  return cuts;
}

function endOfChunk(bytes: Uint8Array, start: number, bits: number): number {
  const average = start + (1 << bits);
  const end = Math.min(bytes.length, start + (4 << bits));
  let rolling = 0;
  for (let at = start + (1 << (bits - 2)); at < end; at++) {
    rolling = ((rolling << 1) + GEAR[bytes[at]!]!) | 0;
    // A cut needs more zero bits before the average size than after it, which keeps sizes near the average.
    if (rolling >>> (at < average ? 30 - bits : 34 - bits) === 0) return at + 1;
  }
  return end;
}
