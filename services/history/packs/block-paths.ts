/**
 * An in-memory filter that says which paths a block of a pack does not have. It holds a CRC-32 of each path in a block
 * that was read before. Metadata about a path, such as its removed revisions, may be in any pack, so a restore probes
 * every pack for every path. Most probes miss, and the filter answers those without reading the block.
 */
import { crc32 } from "node:zlib";
import type { Block } from "./block.js";
import { isPathKey } from "./key-order.js";
import { entriesInBlock } from "./table.js";

/** The filter of each block. It is freed with the pack's cached list of blocks, and has no memory budget of its own. */
const known = new WeakMap<Block, Uint32Array>();

export function notePaths(block: Block, raw: Buffer): void {
  if (known.has(block)) return;
  const tags: number[] = [];
  for (const { key } of entriesInBlock(raw)) if (isPathKey(key)) tags.push(crc32(key));
  known.set(block, Uint32Array.from(tags));
}

/** False if `block` certainly lacks the path with this key. Always true before `notePaths` has seen the block. */
export const mayHavePath = (block: Block, key: string): boolean => known.get(block)?.includes(crc32(key)) ?? true;
