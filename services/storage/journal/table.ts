import type { Position } from "./position.js";

/** Where a record is, within the journal of one incarnation. */
export type RecordLocation = Omit<Position, "incarnation">;

const PAGE_ENTRIES = 4096;

/** Maps the sequence numbers of one journal's operations to the locations of their records. An entry takes 8 bytes. */
export class Table {
  /**
   * Pairs of segment and offset; segment 0 means no record. Pages are allocated on demand, because many operations
   * never get a record.
   */
  private readonly pages = new Map<number, Uint32Array>();

  set(sequence: number, { segment, offset }: RecordLocation): void {
    const number = Math.floor(sequence / PAGE_ENTRIES);
    let page = this.pages.get(number);
    if (!page) {
      page = new Uint32Array(2 * PAGE_ENTRIES);
      this.pages.set(number, page);
    }
    const entry = 2 * (sequence % PAGE_ENTRIES);
    page[entry] = segment;
    page[entry + 1] = offset;
  }

  /** Frees the pages that name only segments before `segment`. */
  forgetBefore(segment: number): void {
    for (const [number, page] of this.pages)
      if (page.every((value, at) => at % 2 === 1 || value < segment)) this.pages.delete(number);
  }

  get(sequence: number): RecordLocation | undefined {
    const page = this.pages.get(Math.floor(sequence / PAGE_ENTRIES));
    if (!page) return undefined;
    const entry = 2 * (sequence % PAGE_ENTRIES);
    const [segment, offset] = page.subarray(entry, entry + 2) as unknown as [number, number];
    return segment === 0 ? undefined : { segment, offset };
  }
}
