/** Content-defined chunking by FastCDC: an edit changes the chunks around it, and no others. */
import { hash } from "node:crypto";
import { freeBuffer } from "../../model/spent-buffers.js";

/** Contents up to this size are one chunk. */
export const WHOLE_BYTES_MAX = 64 * 1024;
const LARGE_BYTES = 64 * 1024 * 1024;

/** Readers do not need this table. Changing it would only end deduplication against older packs. */
const GEAR = Int32Array.from({ length: 256 }, (_, byte) => hash("sha256", Uint8Array.of(byte), "buffer").readInt32LE());

/** Holds two of the largest chunks. */
const PENDING_BYTES = 512 * 1024;

/** Splits one content of `sizeBytes` as its parts arrive. A chunk is valid until the next one is asked for. */
export class Chunker implements Disposable {
  private readonly bits: number;
  private readonly pending: Buffer;
  private pendingBytes = 0;

  constructor(sizeBytes: number) {
    // Chunks of 8 KiB on average, or of 64 KiB where their number would cost too much memory.
    this.bits = sizeBytes > LARGE_BYTES ? 16 : 13;
    this.pending = Buffer.allocUnsafeSlow(Math.min(sizeBytes, PENDING_BYTES));
  }

  /** Yields the chunks that no later part can change. */
  *add(part: Uint8Array): Generator<Uint8Array> {
    for (let at = 0; at < part.length; ) {
      if (this.pendingBytes === this.pending.length) yield* this.split(4 << this.bits);
      const some = part.subarray(at, at + this.pending.length - this.pendingBytes);
      this.pending.set(some, this.pendingBytes);
      this.pendingBytes += some.length;
      at += some.length;
    }
  }

  /** Yields the other chunks. */
  end(): Generator<Uint8Array> {
    return this.split(1);
  }

  [Symbol.dispose](): void {
    freeBuffer(this.pending);
  }

  private *split(restBytesMin: number): Generator<Uint8Array> {
    const bytes = this.pending.subarray(0, this.pendingBytes);
    let start = 0;
    while (bytes.length - start >= restBytesMin) {
      const end = endOfChunk(bytes, start, this.bits);
      yield bytes.subarray(start, end);
      start = end;
    }
    bytes.copyWithin(0, start);
    this.pendingBytes -= start;
  }
}

function endOfChunk(bytes: Uint8Array, start: number, bits: number): number {
  const average = start + (1 << bits);
  const end = Math.min(bytes.length, start + (4 << bits));
  let rolling = 0;
  for (let at = start + (1 << (bits - 2)); at < end; at++) {
    rolling = ((rolling << 1) + GEAR[bytes[at]!]!) | 0;
    // A boundary needs more zero bits before the average size than after it, which keeps sizes near the average.
    if (rolling >>> (at < average ? 30 - bits : 34 - bits) === 0) return at + 1;
  }
  return end;
}

/** The rolling hash depends on so many bytes. */
export const ANCHOR_BYTES = 32;

/**
 * Where ranges of ANCHOR_BYTES begin whose rolling hash starts with `bits` zeros, about one in 2 ** `bits`. Unlike the end of
 * a chunk, an anchor does not depend on the one before it, so a search may begin anywhere.
 */
export function anchorsIn(bytes: Uint8Array, bits: number): number[] {
  const anchors: number[] = [];
  const shift = 32 - bits;
  // Bytes that repeat could otherwise be an anchor at each position.
  const gap = ANCHOR_BYTES + (1 << (bits - 4));
  let [rolling, next] = [0, ANCHOR_BYTES - 1];
  for (let at = 0; at < bytes.length; at++) {
    rolling = ((rolling << 1) + GEAR[bytes[at]!]!) | 0;
    if (rolling >>> shift !== 0 || at < next) continue;
    anchors.push(at + 1 - ANCHOR_BYTES);
    next = at + gap;
  }
  return anchors;
}
