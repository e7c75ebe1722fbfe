import { hash } from "node:crypto";
import type { FilePath } from "../../model/paths/path.js";
import type { KeyRange } from "./table.js";

const HASH_BYTES = 20;
const REVISION_BYTES = 8;
/** A table stores the length of a key in one byte. */
const KEY_BYTES_MAX = 255;
const PATH_BYTES_MAX = KEY_BYTES_MAX - HASH_BYTES - REVISION_BYTES;

/**
 * How a pack sorts its table of revisions: by path, or by the hash of the path. A key is a prefix that stands for the
 * path, and then the revision. No prefix is the beginning of another, so the entries of a path are adjacent, and sorted
 * by revision.
 *
 * Path order is faster for tree walks, which visit paths in sorted order. A walk then reads each pack from front to
 * end, and with one cached block per pack it decompresses each block once. In hash order the reads are random, so whole
 * tables must fit into the cache.
 *
 * Sorting each batch of lookups by hash would not solve that. After many small captures, each pack has paths from all
 * over the tree, and each batch touches nearly all blocks.
 */
export interface KeyOrder {
  prefixOf(path: FilePath): string;
  prefixIn(key: string): string;
}

export const BY_HASH: KeyOrder = {
  prefixOf: (path) => hash("sha256", path, "binary").slice(0, HASH_BYTES),
  prefixIn: (key) => key.slice(0, HASH_BYTES),
};

/**
 * Path order. The prefix is the path and a zero byte, which no path
 * contains. A path that is too long is truncated, and its hash is appended to keep the prefix unique.
 */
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

/** Four bytes, big endian. */
const charactersOf = (value: number): string =>
  String.fromCharCode(value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff);

/** The key of a change in the table of revisions. Revision 0 is the key of the path's own metadata entry. */
export const revisionKey = (prefix: string, revision: number): string =>
  [prefix, charactersOf(Math.floor(revision / 2 ** 32)), charactersOf(revision >>> 0)].join("");

export function keysOf(order: KeyOrder, path: FilePath, first: number, last = Number.MAX_SAFE_INTEGER): KeyRange {
  const prefix = order.prefixOf(path);
  return { firstKey: revisionKey(prefix, first), lastKey: revisionKey(prefix, last) };
}

/** Sorted ranges that have the keys of all paths at and below `tree`. In hash order that is every key. */
export function keysWithin(order: KeyOrder, tree: string): KeyRange[] {
  const bytes = Buffer.from(tree).toString("latin1");
  const starts = order === BY_PATH && tree !== "" ? [`${bytes}\0`, `${bytes}/`] : [""];
  // No character of a key is above 0xff.
  return starts
    .map((start) => start.slice(0, PATH_BYTES_MAX))
    .map((firstKey) => ({ firstKey, lastKey: `${firstKey}\u0100` }));
}

export const isPathKey = (key: string): boolean => key.endsWith("\0\0\0\0\0\0\0\0");

/** Extracts the base's revision number from a key of a pack's delta table. That table is always in hash order. */
export const deltaBaseRevisionIn = (key: string): number =>
  Number(Buffer.from(key, "latin1").readBigUInt64BE(HASH_BYTES));
