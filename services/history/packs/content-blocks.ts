import { Cache } from "../../memory/cache.js";
import { free } from "../../model/spent-buffers.js";
import { type Block, BlockKind } from "./block.js";
import { PackDamagedError, type Piece } from "./pack.js";
import type { PackFile } from "./pack-file.js";

/** How far the read-ahead goes in one pack. */
const AHEAD_BLOCKS = 6;
/** Blocks that were read ahead and are not used yet, of all readers together. They take at most 3/8 of the cache. */
const UNUSED_BLOCKS_MAX = 12;

/** Keyed by offset: in a salvaged pack, an unreadable sentinel block may have the number of an intact one. */
const keyOf = ({ ref }: PackFile, { offset, length }: Block): string => `${ref.name}/${offset}/${length}`;

/**
 * The cache of unpacked blocks of contents, with read-ahead.
 *
 * No view of a block leaves this class. So a block is freed as soon as the cache drops it. Otherwise each block would
 * reach V8's old generation, and to collect them would take longer than to digest them.
 *
 * A pack has the contents of a tree in the order of their paths. A reader that comes from the two blocks before this
 * one is taken to be sequential, and the threads unpack the next blocks meanwhile, whichever files those belong to.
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

  /** Copies a piece from its byte `at` on, as far as `into` has room. Returns how many bytes. */
  async copy(file: PackFile, piece: Piece, at: number, into: Uint8Array, readsAhead = false): Promise<number> {
    const outside = () => new PackDamagedError(file.ref.name, 0, "a piece lies outside its block");
    const block = file.blocks[piece.block];
    if (!block) throw outside();
    const key = keyOf(file, block);
    let raw = this.cache.get(key);
    const isFirstUse = this.unused.delete(key) || !raw;
    const loading = raw ?? this.load(file, block);
    if (readsAhead && isFirstUse) this.readAhead(file, block);
    raw ??= await loading;
    // The cache may have dropped the block before this call has resumed.
    if ((raw.buffer as ArrayBuffer).detached) raw = await file.read(block);
    if (piece.offset + piece.length > raw.length) throw outside();
    return raw.copy(into, 0, piece.offset + at, piece.offset + piece.length);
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
      // A failure concerns only a reader that needs this block, and that one meets it again (I18).
      this.load(file, block).catch(() => this.unused.delete(key));
    }
  }
}
