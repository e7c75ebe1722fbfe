import { type FilePath, pathHash } from "../../model/path.js";
import type { KeyRange } from "./table.js";

const HASH_BYTES = 20;
const REVISION_BYTES = 8;
/** A table stores the length of a key in one byte. */
const KEY_BYTES_MAX = 255;
const PATH_BYTES_MAX = KEY_BYTES_MAX - HASH_BYTES - REVISION_BYTES;

/**
 * How a pack sorts its table of revisions. A key is a prefix that stands for the path, and then the revision. No prefix
 * is the beginning of another one, so the entries of a path are adjacent, and sorted by revision.
 *
 * Walks of live trees and head tables go by path. In path order, such a pass moves through each pack from front to end,
 * so with one cached block for each pack it unpacks each block once, however the paths are spread over the packs. In
 * hash order it needs whole tables in the cache. Sorting the lookups in batches does not replace that: after many small
 * captures each pack has paths from the whole tree, and each batch meets nearly all blocks.
 */
export interface KeyOrder {
  prefixOf(path: FilePath): string;
  prefixIn(key: string): string;
}

export const BY_HASH: KeyOrder = {
  prefixOf: (path) => Buffer.from(pathHash(path), "hex").toString("latin1"),
  prefixIn: (key) => key.slice(0, HASH_BYTES),
};

/** Needs the feature `path-order`. No path has a zero byte. A long path is cut, and its hash tells it from others. */
export const BY_PATH: KeyOrder = {
  prefixOf(path) {
    const bytes = Buffer.byteLength(path) === path.length ? path : Buffer.from(path).toString("latin1");
    return bytes.length < PATH_BYTES_MAX ? `${bytes}\0` : bytes.slice(0, PATH_BYTES_MAX) + BY_HASH.prefixOf(path);
  },
  prefixIn(key) {
    const end = key.indexOf("\0");
    return key.slice(0, end >= 0 && end < PATH_BYTES_MAX ? end + 1 : PATH_BYTES_MAX + HASH_BYTES);
  },
};

const scratch = Buffer.alloc(KEY_BYTES_MAX);

/** The key of a change in the table of revisions. Revision 0 is the entry of the path itself. */
export function revisionKey(prefix: string, revision: number): string {
  const at = scratch.write(prefix, "latin1");
  scratch.writeUInt32BE(Math.floor(revision / 2 ** 32), at);
  scratch.writeUInt32BE(revision >>> 0, at + 4);
  return scratch.toString("latin1", 0, at + REVISION_BYTES);
}

export function keysOf(order: KeyOrder, path: FilePath, first: number, last = Number.MAX_SAFE_INTEGER): KeyRange {
  const prefix = order.prefixOf(path);
  return { firstKey: revisionKey(prefix, first), lastKey: revisionKey(prefix, last) };
}

export const isPathKey = (key: string): boolean => key.endsWith("\0\0\0\0\0\0\0\0");

/** For a key of the delta table, which is in hash order in every pack. */
export const deltaBaseRevisionIn = (key: string): number =>
  Number(Buffer.from(key, "latin1").readBigUInt64BE(HASH_BYTES));
