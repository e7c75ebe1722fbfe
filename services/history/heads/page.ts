/**
 * The raw bytes of a block of a head table: rows sorted by key. The row format of packs (packs/table.ts) is not used,
 * because it limits keys to 255 bytes, and here a key is a whole path. Each row is:
 *
 *     0  u16  number of key bytes
 *     2  u16  number of value bytes
 *     4       key, then value
 */

import { firstIndex } from "../../model/search.js";
import { recentKeysOf } from "../packs/recent-keys.js";
import type { HeadRow } from "./entry.js";

const HEADER_BYTES = 4;

export const bytesOfRow = ({ key, value }: HeadRow): number => HEADER_BYTES + key.length + value.length;

export function encodePage(rows: readonly HeadRow[]): Buffer {
  const raw = Buffer.allocUnsafeSlow(rows.reduce((sum, row) => sum + bytesOfRow(row), 0));
  let at = 0;
  for (const { key, value } of rows) {
    at = raw.writeUInt16LE(value.length, raw.writeUInt16LE(key.length, at));
    at += raw.write(key, at, "latin1");
    raw.set(value, at);
    at += value.length;
  }
  return raw;
}

export class TablePage {
  private readonly starts: number[] = [];

  constructor(private readonly raw: Buffer) {
    for (let at = 0; at < raw.length; at += HEADER_BYTES + raw.readUInt16LE(at) + raw.readUInt16LE(at + 2))
      this.starts.push(at);
  }

  get length(): number {
    return this.starts.length;
  }

  get memoryBytes(): number {
    return this.raw.buffer.byteLength + 8 * this.length;
  }

  at(index: number): HeadRow {
    const key = this.keyAt(index);
    return { key, value: this.raw.subarray(this.starts[index]! + HEADER_BYTES + key.length, this.starts[index + 1]) };
  }

  rowOf(key: string): HeadRow | undefined {
    const index = this.search(key);
    const row = index < this.length ? this.at(index) : undefined;
    return row?.key === key ? row : undefined;
  }

  /** The index of the first row whose key is not below `key`; `length` if there is none. */
  search(key: string): number {
    const keyAt = recentKeysOf(this.raw, (index) => this.keyAt(index));
    return firstIndex(this.length, (at) => keyAt(at) >= key);
  }

  private keyAt(index: number): string {
    const at = this.starts[index]!;
    return this.raw.toString("latin1", at + HEADER_BYTES, at + HEADER_BYTES + this.raw.readUInt16LE(at));
  }
}
