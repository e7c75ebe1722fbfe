/**
 * The gaps and periods of a path may lie in any pack, so a restore asks each pack for each of its paths. Most answers
 * are "not here". Four bytes for each path of a block that was read once give that answer without the block.
 */
import type { Block } from "./block.js";
import { hashPartOf, isPathKey } from "./entries.js";
import { entriesIn } from "./table.js";

/** They go with the directory of the pack, and count as part of it. */
const known = new WeakMap<Block, Uint32Array>();

/** From the end of the hash: the paths of one block share its beginning. */
const tagOf = (key: string): number => Buffer.from(hashPartOf(key).slice(-4), "latin1").readUInt32BE();

export function notePaths(block: Block, raw: Buffer): void {
  if (known.has(block)) return;
  const tags: number[] = [];
  for (const { key } of entriesIn(raw)) if (isPathKey(key)) tags.push(tagOf(key));
  known.set(block, Uint32Array.from(tags));
}

/** False only if `block` was noted, and has no entry with this key of a path. */
export const mayHavePath = (block: Block, key: string): boolean => known.get(block)?.includes(tagOf(key)) ?? true;
