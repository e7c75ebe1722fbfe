/**
 * The gaps and periods of a path may lie in any pack, so a restore asks each pack for each of its paths. Most answers
 * are "not here". Four bytes for each path of a block that was read once give that answer without the block.
 */
import { crc32 } from "node:zlib";
import type { Block } from "./block.js";
import { isPathKey } from "./key-order.js";
import { entriesInBlock } from "./table.js";

/** They go with the directory of the pack, and count as part of it. */
const known = new WeakMap<Block, Uint32Array>();

export function notePaths(block: Block, raw: Buffer): void {
  if (known.has(block)) return;
  const tags: number[] = [];
  for (const { key } of entriesInBlock(raw)) if (isPathKey(key)) tags.push(crc32(key));
  known.set(block, Uint32Array.from(tags));
}

/** False only if `block` was noted, and has no entry with this key of a path. */
export const mayHavePath = (block: Block, key: string): boolean => known.get(block)?.includes(crc32(key)) ?? true;
