/**
 * A negative-lookup filter: a CRC-32 of each path in a block that was read before. A path's removed ranges and time
 * index may be in any pack, so a restore probes every pack for every path. Most probes miss, and the filter answers
 * those without reading the block.
 */
import { crc32 } from "node:zlib";
import type { Block } from "./block.js";
import { isPathKey } from "./key-order.js";
import { entriesInBlock } from "./table.js";

/** The filters live as long as the pack's cached directory, and are budgeted as part of it. */
const known = new WeakMap<Block, Uint32Array>();

export function notePaths(block: Block, raw: Buffer): void {
  if (known.has(block)) return;
  const tags: number[] = [];
  for (const { key } of entriesInBlock(raw)) if (isPathKey(key)) tags.push(crc32(key));
  known.set(block, Uint32Array.from(tags));
}

/** False only if `block` was noted, and has no entry with this key of a path. */
export const mayHavePath = (block: Block, key: string): boolean => known.get(block)?.includes(crc32(key)) ?? true;
