/**
 * A table is entries sorted by key, cut into blocks. A reader skips entries without decoding them.
 *
 *     0  u8   number of key bytes
 *     1  u32  number of value bytes
 *     5       key, then value
 *
 * In memory a key is a string with one character for each byte, which sorts as the bytes do.
 */

import assert from "node:assert/strict";
import { firstIndex } from "../../model/search.js";
import { asBuffer } from "./bytes.js";
import { recentKeysOf } from "./recent-keys.js";
import type { Throttle } from "./throttle.js";

const ENTRY_HEADER_BYTES = 5;
const BLOCK_BYTES = 64 * 1024;

export interface TableEntry {
  readonly key: string;
  readonly value: Buffer;
}

export interface KeyRange {
  readonly firstKey: string;
  readonly lastKey: string;
}

/** V8 keeps a short array on its heap, and would first move it out to make a view of it. */
export const asKey = (bytes: Uint8Array): string =>
  bytes.length <= 64 ? String.fromCharCode.apply(undefined, bytes as never) : asBuffer(bytes).toString("latin1");

const valueAt = (raw: Buffer, at: number): number => at + ENTRY_HEADER_BYTES + raw[at]!;
const keyAt = (raw: Buffer, at: number): string => raw.toString("latin1", at + ENTRY_HEADER_BYTES, valueAt(raw, at));
const endAt = (raw: Buffer, at: number): number => valueAt(raw, at) + raw.readUInt32LE(at + 1);

/** The entries of a block, from the first whose key is not below `fromKey`. */
export function* entriesInBlock(raw: Buffer, fromKey = ""): Generator<TableEntry> {
  for (let at = fromKey === "" ? 0 : search(raw, fromKey); at < raw.length; at = endAt(raw, at))
    yield { key: keyAt(raw, at), value: raw.subarray(valueAt(raw, at), endAt(raw, at)) };
}

/** The values of those entries of a block whose keys lie in a range. */
export function valuesInBlock(raw: Buffer, { firstKey, lastKey }: KeyRange): Buffer[] {
  const starts = startsIn(raw);
  const keys = recentKeysOf(raw, (index) => keyAt(raw, starts[index]!));
  const values: Buffer[] = [];
  for (let at = firstIndex(starts.length, (index) => keys(index) >= firstKey); at < starts.length; at++) {
    if (keys(at) > lastKey) break;
    values.push(raw.subarray(valueAt(raw, starts[at]!), starts[at + 1]));
  }
  return values;
}

/** Where the first entry begins whose key is not below `key`; the end of the block if there is none. */
function search(raw: Buffer, key: string): number {
  const starts = startsIn(raw);
  return starts[firstIndex(starts.length, (at) => keyAt(raw, starts[at]!) >= key)] ?? raw.length;
}

/** A cache of the entry offsets in each block that was searched, for binary search. */
const knownStarts = new WeakMap<Buffer, readonly number[]>();

function startsIn(raw: Buffer): readonly number[] {
  const known = knownStarts.get(raw);
  if (known) return known;
  const found: number[] = [];
  for (let at = 0; at < raw.length; at = endAt(raw, at)) found.push(at);
  knownStarts.set(raw, found);
  return found;
}

/** Those of the sorted `blocks` that may have keys of `wanted`. */
export function blocksWith<Block extends KeyRange>(blocks: readonly Block[], wanted: KeyRange): Block[] {
  const first = firstIndex(blocks.length, (at) => blocks[at]!.lastKey >= wanted.firstKey);
  let end = first;
  while (end < blocks.length && blocks[end]!.firstKey <= wanted.lastKey) end += 1;
  return blocks.slice(first, end);
}

/** Collects entries in any order. */
export class TableBuilder {
  /**
   * The entries, bucketed by the first byte of the key, so that no single sort blocks the event loop for long. Hashed
   * keys spread over all 256 buckets. Keys that are paths fall into few buckets, but arrive nearly sorted and so sort
   * quickly. Values are kept as strings, which take less memory than buffers.
   */
  private readonly buckets = Array.from({ length: 256 }, () => new Map<string, string>());

  /** Replaces an entry with the same key. Returns whether the key is new. */
  set(key: string, value: Uint8Array): boolean {
    const bucket = this.buckets[key.charCodeAt(0)]!;
    const isNew = !bucket.has(key);
    bucket.set(key, asKey(value));
    return isNew;
  }

  /** Empties the table into blocks of about `blockBytes`. */
  async *blocks(throttle: Throttle, blockBytes = BLOCK_BYTES): AsyncGenerator<KeyRange & { raw: Buffer }> {
    let text = "";
    let firstKey = "";
    let lastKey = "";
    for (const bucket of this.buckets.filter(({ size }) => size > 0)) {
      for (const key of [...bucket.keys()].sort()) {
        const value = bucket.get(key)!;
        if (text === "") firstKey = key;
        lastKey = key;
        text += headerOf(key.length, value.length) + key + value;
        if (text.length < blockBytes) continue;
        yield { raw: Buffer.from(text, "latin1"), firstKey, lastKey };
        text = "";
        await throttle.spend(0);
      }
      bucket.clear();
    }
    if (text !== "") yield { raw: Buffer.from(text, "latin1"), firstKey, lastKey };
  }
}

function headerOf(keyBytes: number, valueBytes: number): string {
  assert(keyBytes <= 0xff, "the length of a key fits into a byte");
  return String.fromCharCode(
    keyBytes,
    valueBytes & 0xff,
    (valueBytes >>> 8) & 0xff,
    (valueBytes >>> 16) & 0xff,
    valueBytes >>> 24,
  );
}
