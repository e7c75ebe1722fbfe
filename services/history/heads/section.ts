/**
 * A head table (a sorted map from paths to their newest changes) has a two-level index. Its entries are in "leaf"
 * blocks. A "section" is an index block with one row for each of several consecutive leaves, keyed by the leaf's last
 * key. Before those comes a row with the empty key, which holds a Bloom filter of all entries in these leaves.
 *
 * The table's top-level directory lists only sections, so a reader never holds the location of every leaf.
 */
import { type Block, BlockKind } from "../packs/block.js";
import type { HeadRow } from "./entry.js";

const VALUE_BYTES = 54;

export const leafRow = ({ lastKey, number, offset, length, dueMs, sha256 }: Block): HeadRow => {
  const value = Buffer.alloc(VALUE_BYTES);
  value.writeUInt32LE(number, 0);
  value.writeUIntLE(offset, 4, 6);
  value.writeUInt32LE(length, 10);
  value.writeDoubleLE(dueMs, 14);
  value.set(sha256, 22);
  return { key: lastKey, value };
};

export const leafBlockOf = ({ key, value }: HeadRow): Block => ({
  kind: BlockKind.heads,
  firstKey: "",
  lastKey: key,
  number: value.readUInt32LE(0),
  offset: value.readUIntLE(4, 6),
  length: value.readUInt32LE(10),
  dueMs: value.readDoubleLE(14),
  sha256: value.subarray(22),
});
