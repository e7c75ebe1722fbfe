/**
 * A section lists consecutive leaves, by their last keys. Its first row has the empty key, and the Bloom filter of all
 * their entries. The directory of a table lists only sections, so a reader never holds the location of every leaf.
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
