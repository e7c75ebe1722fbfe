import { yieldIfDue } from "../../model/event-loop.js";
import { ANCHOR_BYTES, anchorsIn } from "../packs/chunker.js";

/** An index that has so many anchors forgets them, and begins anew. Each takes about 40 bytes. */
const ANCHORS_MAX = 256 * 1024;
/** The lender is indexed in such pages. */
const PAGE_BYTES = 256 * 1024;

/** Two equal ranges have the same key. A key of 30 bits is no object for V8. */
export function keyAt(bytes: Uint8Array, anchor: number): number {
  let key = 0;
  for (let at = anchor; at < anchor + ANCHOR_BYTES; at++) key = Math.imul(key ^ (key >>> 15) ^ bytes[at]!, 0x2c1b3c6d);
  return key >>> 2;
}

/** Where the anchors of some ranges of a lender lie. It only proposes: whoever asks compares the bytes. */
export class Anchors {
  private readonly positions = new Map<number, number>();
  private readonly pages = new Set<number>();

  constructor(
    private readonly bytesAt: (position: number) => Promise<Uint8Array>,
    private readonly sizeBytes: number,
    private readonly bits: number,
  ) {}

  /** An index that has room for all anchors of the lender. */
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
