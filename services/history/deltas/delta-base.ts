/**
 * Random access to the base of a delta, for the encoder that compares a new content with it. A packed base consists of
 * "pieces", each a byte range in one compressed block. A base may also be in an "object", a separate content file.
 */

import assert from "node:assert/strict";
import { LRUCache } from "lru-cache";
import { type Content, sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { firstIndex } from "../../model/search.js";
import { free } from "../../model/spent-buffers.js";
import { hasBlockChecks, type Store } from "../../storage/objects/store.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Piece } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";
import type { Archive } from "../store/archive.js";
import { Layouts, piecesIn } from "../store/layouts.js";

/** How many pieces are decompressed ahead, on a worker thread, during a sequential comparison. */
const PIECES_AHEAD = 4;
/**
 * The capacity of the block cache. A stored delta is laid out so that it reads efficiently with a cache of 16 blocks
 * (`isScattered` in store/layouts.ts). The rest is for read-ahead.
 */
const BLOCKS_KEPT = 24;
const PAGE_BYTES = 1024 * 1024;
const PAGES_KEPT = 6;

/** A stored revision that a new content is compared with. */
export interface DeltaBase {
  readonly id: RevisionId;
  readonly content: Pick<Content, "sha256" | "sizeBytes">;
  /**
   * Returns some bytes from `position`, which must be within the content. They are checksum-verified, so a delta never
   * references corrupt data. Valid until the next call.
   */
  bytesAt(position: number): Promise<Uint8Array>;
}

/**
 * Opens packed revisions as delta bases. Bypasses the shared block cache, which could hide damage on the volume. Read
 * only one base at a time.
 */
export class PackedDeltaBases {
  private readonly blocks: Blocks;

  constructor(private readonly archive: Archive) {
    this.blocks = new Blocks(archive.packs);
  }

  /** Undefined for a revision that is gone, has no content, or lies in an object. Throws the errors of the history. */
  async open(id: RevisionId): Promise<DeltaBase | undefined> {
    const { archive } = this;
    const locationOf = async (manifest: Manifest): Promise<LocatedRevision | undefined> => {
      const layouts = new Layouts(archive.packs, manifest);
      const found = await layouts.find(id);
      const pieces = found && found.body !== "lost" && piecesIn((await layouts.of(found.body, found.content)).runs);
      if (!pieces || pieces.some(({ object }) => object)) return undefined;
      return new LocatedRevision(this.blocks, manifest, found.content, pieces);
    };
    const first = await archive.withManifestRetry(locationOf);
    if (!first) return undefined;
    let placed = first;
    const bytesAt = async (position: number): Promise<Uint8Array> => {
      for (;;)
        try {
          return await placed.bytesAt(position);
        } catch (error) {
          // A merge may have replaced the pack (H6). If the manifest has changed, locate the revision again and retry.
          const isOutdated = (await archive.refresh()) !== placed.manifest.generation;
          const anew = isOutdated && (await archive.withManifestRetry(locationOf));
          if (!anew || !sameBytes(anew.content.sha256, first.content.sha256)) throw error;
          placed = anew;
        }
    };
    return { id, content: first.content, bytesAt };
  }
}

/** Where the bytes of a revision lie in the packs of one manifest. */
class LocatedRevision {
  private readonly ends: number[] = [];
  private last = -1;

  constructor(
    private readonly blocks: Blocks,
    readonly manifest: Manifest,
    readonly content: Content,
    private readonly pieces: readonly Piece[],
  ) {
    for (const { length } of pieces) this.ends.push((this.ends.at(-1) ?? 0) + length);
  }

  async bytesAt(position: number): Promise<Uint8Array> {
    const { blocks, pieces, ends } = this;
    const index = firstIndex(ends.length, (at) => ends[at]! > position);
    const { offset, length } = pieces[index]!;
    const reading = blocks.of(pieces[index]!);
    if (index === this.last + 1)
      for (const piece of pieces.slice(index + 1, index + 1 + PIECES_AHEAD)) void blocks.of(piece);
    this.last = index;
    const block = await reading;
    assert(offset + length <= block.length, "a piece lies in its block");
    return block.subarray(offset + length - (ends[index]! - position), offset + length);
  }
}

/** An LRU cache of blocks. Evicted buffers are freed eagerly, since a comparison may read gigabytes. */
class Blocks {
  private readonly kept = new LRUCache<string, Promise<Buffer>>({
    max: BLOCKS_KEPT,
    dispose: (reading) => void reading.then(free, () => undefined),
  });

  constructor(private readonly packs: Packs) {}

  of({ pack, block }: Piece): Promise<Buffer> {
    const key = `${pack.name}/${block}`;
    const known = this.kept.get(key);
    if (known) return known;
    const reading = this.packs.file(pack).then((file) => file.read(file.blocks[block]!));
    this.kept.set(key, reading);
    // The caller that awaits the block reports the failure.
    reading.catch(() => this.kept.delete(key));
    return reading;
  }
}

/**
 * Opens a content that is still in a journal record or an object as a delta base. Undefined if it is itself stored as a
 * delta, or is large and has no block checksums with which to verify partial reads.
 */
export function unpackedDeltaBase(store: Store, id: RevisionId, content: Content): DeltaBase | undefined {
  const { body, sizeBytes } = content;
  const sums = "object" in body ? body.sums : undefined;
  if ("own" in body || ("object" in body && !hasBlockChecks(body) && sizeBytes > PAGE_BYTES)) return undefined;
  const pageBytes = Math.max(PAGE_BYTES, sums?.blockBytes ?? 0);
  const pages = new Map<number, Uint8Array>();
  const bytesAt = async (position: number): Promise<Uint8Array> => {
    const start = position - (position % pageBytes);
    let page = pages.get(start);
    if (!page) {
      const parts: Uint8Array[] = [];
      for await (const part of store.read(content, start, pageBytes)) parts.push(part);
      page = Buffer.concat(parts);
      if (pages.size * pageBytes >= PAGES_KEPT * PAGE_BYTES && pages.size > 1) pages.delete(pages.keys().next().value!);
      pages.set(start, page);
    }
    return page.subarray(position - start);
  };
  return { id, content, bytesAt };
}
