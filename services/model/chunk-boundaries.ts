/** Content-defined chunking by FastCDC: an edit changes the chunks around it, and no others. */
import { hash } from "node:crypto";

const LARGE_BYTES = 64 * 1024 * 1024;

/**
 * The table of the Gear rolling hash. Reading packs does not depend on it. A change would move the chunk boundaries, so
 * new contents would no longer deduplicate against older packs.
 */
export const GEAR = Int32Array.from({ length: 256 }, (_, byte) =>
  hash("sha256", Uint8Array.of(byte), "buffer").readInt32LE(),
);

/**
 * The log2 of the average chunk size: 8 KiB, or 64 KiB for a large content, whose many small chunks would take too much
 * memory.
 */
export const chunkBitsOf = (sizeBytes: number): number => (sizeBytes > LARGE_BYTES ? 16 : 13);

/**
 * Yields the chunks of `bytes`, with an average size of 2^`bits`. `isEnd` says that no more input follows. Otherwise a
 * remainder below the maximum chunk size is not yielded, because its boundary may lie in the next input.
 */
export function* chunksIn(bytes: Uint8Array, bits: number, isEnd: boolean): Generator<Uint8Array> {
  for (let start = 0; bytes.length - start >= (isEnd ? 1 : 4 << bits); ) {
    const end = endOfChunk(bytes, start, bits);
    yield bytes.subarray(start, end);
    start = end;
  }
}

function endOfChunk(bytes: Uint8Array, start: number, bits: number): number {
  const gear = GEAR;
  const end = Math.min(bytes.length, start + (4 << bits));
  const average = start + (1 << bits);
  // A boundary needs more zero bits before the average size than after it, which keeps sizes near the average.
  const earlyMask = -1 << (30 - bits);
  const lateMask = -1 << (34 - bits);
  let rolling = 0;
  for (let at = start + (1 << (bits - 2)); at < end; at++) {
    rolling = ((rolling << 1) + gear[bytes[at]!]!) | 0;
    if ((rolling & lateMask) === 0 && (at >= average || (rolling & earlyMask) === 0)) return at + 1;
  }
  return end;
}
