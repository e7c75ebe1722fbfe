import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../../model/cache-limit.js";
import { type Block, BlockKind } from "../packs/block.js";
import type { PackFile } from "../packs/pack-file.js";
import type { Packs } from "../packs/packs.js";
import { readsBack } from "./reads-back.js";

/** Enough for 2 GiB of contents, in about a megabyte. */
const BLOCKS_MAX = 4096;

/**
 * Compares blocks on the volume with their digests, and shares the results among operations. One block holds hundreds
 * of small files, which would otherwise each read all of it.
 */
export class CheckedBlocks {
  private readonly checks = new LRUCache<string, { atMs: number; isSound: Promise<boolean> }>(
    entriesAtMost(BLOCKS_MAX),
  );

  constructor(private readonly packs: Packs) {}

  /** A check that began after `sinceMs`, by the monotonic clock, is not repeated. */
  isSound(file: PackFile, block: Block, sinceMs: number): Promise<boolean> {
    const key = `${file.ref.name}/${block.offset}/${block.length}`;
    const known = this.checks.get(key);
    if (known && known.atMs >= sinceMs) return known.isSound;
    const isSound = this.check(file, block);
    this.checks.set(key, { atMs: performance.now(), isSound });
    // The callers get the error. It says nothing about the block.
    isSound.catch(() => this.checks.delete(key));
    return isSound;
  }

  private async check(file: PackFile, block: Block): Promise<boolean> {
    if (await readsBack(() => file.check(block).then(() => true))) return true;
    // A cached copy of the block would hide the damage from the repair, and new deltas could build on it.
    if (block.kind === BlockKind.contents) this.packs.emptyCaches();
    else this.packs[Symbol.dispose]();
    return false;
  }
}
