import type { Work } from "../../history/packs/work.js";
import { extendedBytesOf } from "../../model/attributes/file-metadata.js";
import type { Content } from "../../model/content.js";
import type { Delta } from "../../model/delta.js";
import { bare } from "../../model/record.js";
import type { ScannedEntry } from "../../volume/scan/scanner.js";
import { Blocks, type BufferedContent } from "./blocks.js";
import { contentOf } from "./changes.js";
import type { Item } from "./item.js";

/**
 * The maximum number of paths in a batch. It bounds the cost of a commit attempt, which writes the records of all paths
 * in the batch and reserves those paths in the manifest.
 */
export const PATHS_MAX = 4000;
/** The estimated overhead of one path, in a pack and in memory, not counting the file's content. */
export const PATH_BYTES = 512;
const RUN_BYTES = 64;

/** A file as a delta against a stored revision. `own` has the literal bytes, if there are any. */
export interface CapturedDelta {
  readonly delta: Delta;
  readonly own?: AsyncDisposable & { readonly sizeBytes: number; read(): AsyncIterable<Uint8Array> };
}

/**
 * An item whose path is cold (has no baton), so that it can be committed directly into a pack, without the journal. It
 * needs either a new revision, or only new timestamps in the head tables, which list each path's newest revision.
 */
export interface ColdItem {
  readonly item: Item;
  /** The digest and metadata, without the bytes. */
  readonly content?: Content | undefined;
  readonly held?: BufferedContent | undefined;
  /** Set instead of `held` for a file that is stored as a delta. */
  readonly asDelta?: CapturedDelta | undefined;
}

/** The results for a contiguous range of a capture's walk, buffered until they are committed. */
export class CaptureBatch {
  readonly coldItems: ColdItem[] = [];
  /** Items to commit through the journal: hot paths, large files without a delta, and files that changed while read. */
  readonly journaled: Item[] = [];
  /** Entries that cannot be captured, and that this capture will not retry. */
  readonly leftOut: Item[] = [];
  readonly blocks: Blocks;
  unchanged = 0;
  /**
   * The full size of the files stored as deltas. When a delta's base expires, the base's bytes are copied into the
   * delta's pack, so the pack may later grow by this much.
   */
  deltaFileBytes = 0;
  /** The sort key of the last item added, which says how far the walk has come. */
  position: string | undefined;
  readonly beganMs = performance.now();
  /** The size of extended attributes and deltas. */
  private otherBytes = 0;

  constructor(
    work: Work,
    /**
     * The manifest's counter of erasures (such as purges), from before the batch's first file was read. The commit
     * compares it with the current value, so that it does not store content again that was purged in between.
     */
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

  /** Adds a compared item, and drops its references to the read buffer. */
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

/** Detaches an entry from the scanner's buffer, which many files share: copies the digest, and drops the bytes. */
const withoutBuffers = (entry: ScannedEntry): ScannedEntry =>
  entry.sha256 ? { ...entry, sha256: Buffer.from(entry.sha256), bytes: undefined } : entry;
