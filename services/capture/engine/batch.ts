import type { Work } from "../../history/packs/work.js";
import type { Content } from "../../model/content.js";
import { extendedBytesOf } from "../../model/file-metadata.js";
import type { Loan } from "../../model/loan.js";
import { bare } from "../../model/record.js";
import type { Entry } from "../../volume/scan/scanner.js";
import { Blocks, type Held } from "./blocks.js";
import { contentOf } from "./changes.js";
import type { Item } from "./item.js";

/** Each attempt to commit a batch writes the records of all its paths, and every manifest names them meanwhile. */
export const PATHS_MAX = 4000;
/** Besides their contents, the paths of a batch take about this much in a pack and in memory. */
export const PATH_BYTES = 512;
const RUN_BYTES = 64;

/** What a file borrows, and its new bytes if it has any. */
export interface Lent {
  readonly loan: Loan;
  readonly own?: AsyncDisposable & { readonly sizeBytes: number; read(): AsyncIterable<Uint8Array> };
}

/** A cold path that needs a revision, or only a new entry in the head tables. */
export interface Offered {
  readonly item: Item;
  /** Without its bytes. */
  readonly content?: Content | undefined;
  readonly held?: Held | undefined;
  /** In the place of `held`. */
  readonly lent?: Lent | undefined;
}

/** What a capture has found between two places of its walk. */
export class Batch {
  readonly offered: Offered[] = [];
  /** Hot paths, large files that borrow nothing, and entries that could not be read at the first try. */
  readonly journaled: Item[] = [];
  /** Entries that are left out for good. */
  readonly leftOut: Item[] = [];
  readonly blocks: Blocks;
  unchanged = 0;
  /** The sizes of the files that borrow. Their pack gets these bytes when the lenders go. */
  lentBytes = 0;
  /** The key of the last item. */
  position: string | undefined;
  readonly beganMs = performance.now();
  /** Of attributes, and of files that borrow. */
  private otherBytes = 0;

  constructor(
    work: Work,
    /** The count of erasures in the manifest before the first of its files was read. */
    readonly erasures: number | undefined,
  ) {
    this.blocks = new Blocks(work);
  }

  get paths(): number {
    return this.offered.length + this.journaled.length + this.leftOut.length;
  }

  get sizeBytes(): number {
    return this.blocks.sizeBytes + this.otherBytes + PATH_BYTES * this.offered.length;
  }

  /** Takes an item that has a verdict, and drops the bytes of its look. */
  add(item: Item, lent?: Lent): void {
    const { verdict, looked, isHot } = item;
    this.position = item.key;
    item.record = undefined;
    const entry = looked?.is === "entry" ? looked : undefined;
    if (entry) item.looked = withoutBuffers(entry);
    if (verdict === "left out") (item.leftOut?.reason === "changing" ? this.journaled : this.leftOut).push(item);
    else if (verdict !== "differs") {
      if (entry || (!looked && item.walked)) this.unchanged += 1;
      if (verdict === "touched" && !isHot && item.isSettled) this.offered.push({ item });
    } else if (isHot || (entry?.stat.type === "file" && !entry.bytes && !lent)) this.journaled.push(item);
    else {
      const content = contentOf(item);
      const held = content && !lent ? this.blocks.add(content, entry?.bytes as Uint8Array) : undefined;
      if (lent) this.lentBytes += entry?.stat.sizeBytes ?? 0;
      this.otherBytes += (lent?.own?.sizeBytes ?? 0) + RUN_BYTES * (lent?.loan.runs.length ?? 0);
      this.otherBytes += extendedBytesOf(entry?.rights ?? entry?.extended);
      this.offered.push({ item, content: content && bare(content), held, lent });
    }
  }
}

/** The digest and the bytes of a file are views of a buffer with many files. */
const withoutBuffers = (entry: Entry): Entry =>
  entry.sha256 ? { ...entry, sha256: Buffer.from(entry.sha256), bytes: undefined } : entry;
