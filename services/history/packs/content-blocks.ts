import { Cache } from "../../memory/cache.js";
import { free } from "../../model/spent-buffers.js";
import { type Block, BlockKind, CONTENTS_BYTES_MAX } from "./block.js";
import { PackDamagedError, type Piece } from "./pack.js";
import type { PackFile } from "./pack-file.js";

/** How many blocks of a pack are read ahead. */
const AHEAD_BLOCKS = 6;
/** A range that has more than this left will need those blocks. */
export const AHEAD_BYTES = AHEAD_BLOCKS * CONTENTS_BYTES_MAX;
/** The most blocks that may be read ahead and still unused, over all readers. That is at most 3/8 of the cache. */
const UNUSED_BLOCKS_MAX = 12;

/**
 * The cache key of a block. It uses the offset, because block numbers can be ambiguous: when a damaged pack is opened,
 * a placeholder for its unreadable part may get the number of a real block.
 */
const keyOf = ({ ref }: PackFile, { offset, length }: Block): string => `${ref.name}/${offset}/${length}`;

export interface PieceCopy {
  readonly piece: Piece;
  readonly at: number;
  readonly into: Uint8Array;
}

/**
 * The cache of decompressed content blocks, with read-ahead.
 *
 * Callers get only copies, never views of a block, so a block can be freed as soon as it is evicted. If blocks were
 * left to V8, they would reach its old generation, and collecting them would cost more than hashing them.
 *
 * A pack stores the contents of a tree in path order. If the two blocks before a requested block are cached, the reader
 * is assumed to be sequential. Worker threads then decompress the following blocks, even those of other files.
 */
export class ContentBlocks {
  private readonly unused = new Set<string>();
  private readonly cache = new Cache<string, Buffer>("packContents", {
    unitsOf: ({ buffer }) => buffer.byteLength,
    onDrop: (raw, key) => {
      this.unused.delete(key);
      free(raw);
    },
  });

  clear(): void {
    this.cache.clear();
  }

  /** Copies `piece`, a byte range of one block, from its offset `at` until `into` is full. Returns the byte count. */
  async copy(file: PackFile, piece: Piece, at: number, into: Uint8Array, readsAhead = false): Promise<number> {
    await this.copyAll(file, [{ piece, at, into }], readsAhead);
    return Math.min(into.length, piece.length - at);
  }

  /** As `copy`, for pieces of one block. */
  async copyAll(file: PackFile, copies: readonly PieceCopy[], readsAhead = false): Promise<void> {
    const outside = () => new PackDamagedError(file.ref.name, 0, "a piece lies outside its block");
    const block = file.blocks[copies[0]!.piece.block];
    if (!block) throw outside();
    const key = keyOf(file, block);
    let raw = this.cache.get(key);
    const isFirstUse = this.unused.delete(key) || !raw;
    const loading = raw ?? this.load(file, block);
    if (readsAhead && isFirstUse) this.readAhead(file, block);
    raw ??= await loading;
    // The cache may have evicted and freed the block during the await. If so, read it again.
    if ((raw.buffer as ArrayBuffer).detached) raw = await file.read(block);
    for (const { piece, at, into } of copies) {
      if (piece.offset + piece.length > raw.length) throw outside();
      raw.copy(into, 0, piece.offset + at, piece.offset + piece.length);
    }
  }

  private load(file: PackFile, block: Block): Promise<Buffer> {
    return this.cache.load(keyOf(file, block), () => file.read(block));
  }

  private readAhead(file: PackFile, { number }: Block): void {
    const isCached = (block: Block | undefined) => block && this.cache.has(keyOf(file, block));
    if (!isCached(file.blocks[number - 1]) || !isCached(file.blocks[number - 2])) return;
    for (const block of file.blocks.slice(number + 1, number + 1 + AHEAD_BLOCKS)) {
      if (block.kind !== BlockKind.contents || this.unused.size >= UNUSED_BLOCKS_MAX) return;
      if (isCached(block)) continue;
      const key = keyOf(file, block);
      this.unused.add(key);
      // Ignore a failed read-ahead. A reader that needs this block loads it again, and gets the error then (I18).
      this.load(file, block).catch(() => this.unused.delete(key));
    }
  }
}
