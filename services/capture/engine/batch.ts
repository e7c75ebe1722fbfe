import type { Work } from "../../history/packs/work.js";
import type { Content } from "../../model/content.js";
import type { Delta } from "../../model/delta.js";
import { extendedBytesOf } from "../../model/file-metadata.js";
import { bare } from "../../model/record.js";
import type { ScannedEntry } from "../../volume/scan/scanner.js";
import { Blocks, type BufferedContent } from "./blocks.js";
import { contentOf } from "./changes.js";
import type { Item } from "./item.js";

/** Each attempt to commit a batch writes the records of all its paths, and every manifest names them meanwhile. */
export const PATHS_MAX = 4000;
/** Besides their contents, the paths of a batch take about this much in a pack and in memory. */
export const PATH_BYTES = 512;
const RUN_BYTES = 64;

/** What a file borrows, and its new bytes if it has any. */
export interface CapturedDelta {
  readonly delta: Delta;
  readonly own?: AsyncDisposable & { readonly sizeBytes: number; read(): AsyncIterable<Uint8Array> };
}

/** A cold path that needs a revision, or only a new entry in the head tables. */
export interface ColdItem {
  readonly item: Item;
  /** Without its bytes. */
  readonly content?: Content | undefined;
  readonly held?: BufferedContent | undefined;
  /** In the place of `held`. */
  readonly asDelta?: CapturedDelta | undefined;
}

/** What a capture has found between two places of its walk. */
export class CaptureBatch {
  readonly coldItems: ColdItem[] = [];
  /** Hot paths, large files that borrow nothing, and entries that could not be read at the first try. */
  readonly journaled: Item[] = [];
  /** Entries that are left out for good. */
  readonly leftOut: Item[] = [];
  readonly blocks: Blocks;
  unchanged = 0;
  /** The sizes of the files that borrow. Their pack gets these bytes when the lenders go. */
  deltaFileBytes = 0;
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
    return this.coldItems.length + this.journaled.length + this.leftOut.length;
  }

  get sizeBytes(): number {
    return this.blocks.sizeBytes + this.otherBytes + PATH_BYTES * this.coldItems.length;
  }

  /** Takes an item that has a verdict, and drops the bytes of its look. */
  add(item: Item, asDelta?: CapturedDelta): void {
    const { verdict, probed, isHot } = item;
    this.position = item.key;
    item.record = undefined;
    const entry = probed?.is === "entry" ? probed : undefined;
    if (entry) item.probed = withoutBuffers(entry);
    if (verdict === "left out") (item.leftOut?.reason === "changing" ? this.journaled : this.leftOut).push(item);
    else if (verdict !== "differs") {
      if (entry || (!probed && item.walked)) this.unchanged += 1;
      if (verdict === "touched" && !isHot && item.isSettled) this.coldItems.push({ item });
    } else if (isHot || (entry?.stat.type === "file" && !entry.bytes && !asDelta)) this.journaled.push(item);
    else {
      const content = contentOf(item);
      const held = content && !asDelta ? this.blocks.add(content, entry?.bytes as Uint8Array) : undefined;
      if (asDelta) this.deltaFileBytes += entry?.stat.sizeBytes ?? 0;
      this.otherBytes += (asDelta?.own?.sizeBytes ?? 0) + RUN_BYTES * (asDelta?.delta.runs.length ?? 0);
      this.otherBytes += extendedBytesOf(entry?.rights ?? entry?.extended);
      this.coldItems.push({ item, content: content && bare(content), held, asDelta });
    }
  }
}

/** The digest and the bytes of a file are views of a buffer with many files. */
const withoutBuffers = (entry: ScannedEntry): ScannedEntry =>
  entry.sha256 ? { ...entry, sha256: Buffer.from(entry.sha256), bytes: undefined } : entry;
