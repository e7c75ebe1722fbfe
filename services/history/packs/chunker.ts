import { chunkBitsOf, chunksIn, GEAR } from "../../model/chunk-boundaries.js";
import { freeBuffer } from "../../model/spent-buffers.js";

/** Contents up to this size are one chunk. */
export const WHOLE_BYTES_MAX = 64 * 1024;

/** The size of the chunker's input buffer: twice the maximum size of a chunk. */
const PENDING_BYTES = 512 * 1024;

/**
 * Streaming content-defined chunking of one content of `sizeBytes`. A yielded chunk is a view of an internal buffer,
 * and is valid only until the next chunk is requested.
 */
export class Chunker implements Disposable {
  private readonly bits: number;
  private readonly pending: Buffer;
  private pendingBytes = 0;

  constructor(sizeBytes: number) {
    this.bits = chunkBitsOf(sizeBytes);
    this.pending = Buffer.allocUnsafeSlow(Math.min(sizeBytes, PENDING_BYTES));
  }

  /** Takes the next part of the content, and yields chunks whose boundaries are final. */
  *add(part: Uint8Array): Generator<Uint8Array> {
    for (let at = 0; at < part.length; ) {
      if (this.pendingBytes === this.pending.length) yield* this.split(false);
      const some = part.subarray(at, at + this.pending.length - this.pendingBytes);
      this.pending.set(some, this.pendingBytes);
      this.pendingBytes += some.length;
      at += some.length;
    }
  }

  /** Yields the remaining chunks. Call it after the last part. */
  end(): Generator<Uint8Array> {
    return this.split(true);
  }

  [Symbol.dispose](): void {
    freeBuffer(this.pending);
  }

  private *split(isEnd: boolean): Generator<Uint8Array> {
    const bytes = this.pending.subarray(0, this.pendingBytes);
    let start = 0;
    for (const chunk of chunksIn(bytes, this.bits, isEnd)) {
      start += chunk.length;
      yield chunk;
    }
    bytes.copyWithin(0, start);
    this.pendingBytes -= start;
  }
}

/** The rolling hash depends on this many bytes. */
export const ANCHOR_BYTES = 32;

/**
 * Returns the offsets of "anchors", the sample points by which the delta encoder finds matches. An anchor is a range of
 * ANCHOR_BYTES whose rolling hash starts with `bits` zero bits, so there is about one in 2 ** `bits` bytes. Unlike
 * chunking, the search for anchors need not start at the beginning of the content.
 */
export function anchorsIn(bytes: Uint8Array, bits: number): number[] {
  const anchors: number[] = [];
  const shift = 32 - bits;
  // A minimum distance between anchors: repetitive data could otherwise produce one at every position.
  const gap = ANCHOR_BYTES + (1 << (bits - 4));
  let rolling = 0;
  let next = ANCHOR_BYTES - 1;
  for (let at = 0; at < bytes.length; at++) {
    rolling = ((rolling << 1) + GEAR[bytes[at]!]!) | 0;
    if (rolling >>> shift !== 0 || at < next) continue;
    anchors.push(at + 1 - ANCHOR_BYTES);
    next = at + gap;
  }
  return anchors;
}
