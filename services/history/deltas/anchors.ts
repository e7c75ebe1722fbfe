/**
 * An index by which the delta encoder finds matching data in the base (the earlier revision). It samples the base at
 * "anchors": positions that a rolling hash selects, so that equal data has the same anchors at any offset.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import { ANCHOR_BYTES, anchorsIn } from "../packs/chunker.js";

/** The index is cleared when it reaches this many anchors. Each takes about 40 bytes. */
const ANCHORS_MAX = 256 * 1024;
/** The delta base is indexed in pages of this size. */
const PAGE_BYTES = 256 * 1024;

/** Hashes the bytes at an anchor. The result has 30 bits, so V8 stores it as an unboxed integer. */
export function keyAt(bytes: Uint8Array, anchor: number): number {
  let key = 0;
  for (let at = anchor; at < anchor + ANCHOR_BYTES; at++) key = Math.imul(key ^ (key >>> 15) ^ bytes[at]!, 0x2c1b3c6d);
  return key >>> 2;
}

/**
 * Maps the hashes of anchors (content-defined sample points) to positions in a delta base. A hit is only a candidate:
 * the caller must compare the bytes.
 */
export class Anchors {
  private readonly positions = new Map<number, number>();
  private readonly pages = new Set<number>();

  constructor(
    private readonly bytesAt: (position: number) => Promise<Uint8Array>,
    private readonly sizeBytes: number,
    private readonly bits: number,
  ) {}

  /** An index whose anchors are sparse enough to cover the whole base. */
  static ofAll(bytesAt: Anchors["bytesAt"], sizeBytes: number, bitsMin: number): Anchors {
    const bits = Math.ceil(Math.log2((2 * sizeBytes) / ANCHORS_MAX));
    return new Anchors(bytesAt, sizeBytes, Math.min(30, Math.max(bitsMin, bits)));
  }

  positionOf(key: number): number | undefined {
    return this.positions.get(key);
  }

  async add(from: number, to: number): Promise<void> {
    const { positions, pages, sizeBytes } = this;
    for (let page = Math.max(0, Math.floor(from / PAGE_BYTES)); page * PAGE_BYTES < Math.min(to, sizeBytes); page++) {
      if (pages.has(page)) continue;
      if (positions.size >= ANCHORS_MAX) for (const known of [positions, pages]) known.clear();
      pages.add(page);
      for (let at = page * PAGE_BYTES, end = Math.min(at + PAGE_BYTES, sizeBytes); at < end; ) {
        const bytes = (await this.bytesAt(at)).subarray(0, end - at);
        for (const anchor of anchorsIn(bytes, this.bits)) positions.set(keyAt(bytes, anchor), at + anchor);
        at += bytes.length;
        await yieldIfDue();
      }
    }
  }
}
