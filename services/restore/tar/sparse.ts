/** Files with holes, in GNU tar's four formats: its own header type `S`, and the pax versions 0.0, 0.1 and 1.0. */

import { mapInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import type { ByteReader } from "../../model/byte-reader.js";
import { BLOCK_BYTES, type PaxRecords, SPARSE_MAP } from "../../model/pax.js";

/**
 * The most numbers in a sparse map, which lists the offset and size of each data region. The whole map is kept in
 * memory.
 */
const NUMBERS_MAX = 2_000_000;
const ZEROS = Buffer.alloc(256 * 1024);

/** Where the fields of GNU tar's own header lie. An entry of the map is an offset and a size, of 12 bytes each. */
const FIELD_BYTES = 12;
const IN_HEADER = { at: 386, entries: 4, continuesAt: 482 };
const IN_EXTENSION = { at: 0, entries: 21, continuesAt: 504 };
const SIZE_AT = 483;

export interface SparseMap {
  /** The size of the file, with its holes. */
  readonly sizeBytes: number;
  /** Offset and size of each region of data, one after the other. */
  readonly numbers: readonly number[];
  /** How many bytes of the entry's content the map itself took. */
  readonly mapBytes: number;
}

export const isSparse = (typeKey: string, records: PaxRecords): boolean =>
  typeKey === "S" || [SPARSE_MAP, "GNU.sparse.major"].some((key) => records.has(key));

/**
 * Reads the sparse map of an entry that takes `storedBytes` in the archive. Undefined if the map is invalid, or its
 * regions do not add up to the stored data.
 */
export async function readSparseMap(
  reader: ByteReader,
  header: Buffer | undefined,
  records: PaxRecords,
  storedBytes: number,
): Promise<SparseMap | undefined> {
  const text = (key: string): string | undefined => records.get(key)?.toString();
  const sizeBytes = decimal(text("GNU.sparse.realsize") ?? text("GNU.sparse.size") ?? "");
  const listed = text(SPARSE_MAP);
  let map: SparseMap | undefined;
  if (header) map = await mapInHeaders(reader, header);
  else if (listed !== undefined)
    map = { sizeBytes, numbers: await mapInSlices(listed.split(","), decimal), mapBytes: 0 };
  else if (text("GNU.sparse.major") === "1") map = await mapInContent(reader, sizeBytes, storedBytes);
  return map && fits(map, storedBytes - map.mapBytes) ? map : undefined;
}

/**
 * Yields the file's full content, with zeros for the holes. `data(n)` yields the next `n` stored bytes of the entry.
 */
export async function* withHoles(
  { sizeBytes, numbers }: SparseMap,
  data: (sizeBytes: number) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let end = 0;
  for (let at = 0; at <= numbers.length; at += 2) {
    const [offset = sizeBytes, regionBytes = 0] = [numbers[at], numbers[at + 1]];
    for (; end < offset; end += ZEROS.length) yield ZEROS.subarray(0, offset - end);
    yield* data(regionBytes);
    await yieldIfDue();
    end = offset + regionBytes;
  }
}

const decimal = (text: string): number => (/^\d+$/.test(text) ? Number(text) : Number.NaN);

/** Parses a numeric header field: octal, or base 256 if its first byte is 0x80. */
function numberAt(block: Buffer, at: number): number {
  const field = block.subarray(at, at + FIELD_BYTES);
  if (field[0] === 0x80) return field.subarray(1).reduce((sum, byte) => sum * 256 + byte, 0);
  return Number.parseInt(field.toString("latin1"), 8);
}

async function mapInHeaders(reader: ByteReader, header: Buffer): Promise<SparseMap | undefined> {
  const numbers: number[] = [];
  for (let [block, layout] = [header, IN_HEADER]; ; [block, layout] = [await reader.read(BLOCK_BYTES), IN_EXTENSION]) {
    if (block.length < BLOCK_BYTES || numbers.length > NUMBERS_MAX) return undefined;
    for (let entry = 0, at = layout.at; entry < layout.entries && block[at] !== 0; entry++, at += 2 * FIELD_BYTES)
      numbers.push(numberAt(block, at), numberAt(block, at + FIELD_BYTES));
    if (block[layout.continuesAt] === 0) return { sizeBytes: numberAt(header, SIZE_AT), numbers, mapBytes: 0 };
  }
}

/**
 * Reads a map of version 1.0, which precedes the file's data. It has one decimal number per line, starts with the count
 * of regions, and is padded to whole blocks.
 */
async function mapInContent(reader: ByteReader, sizeBytes: number, storedBytes: number) {
  const numbers: number[] = [];
  let rest = "";
  let mapBytes = 0;
  let wanted = 1;
  while (numbers.length < wanted) {
    const block = mapBytes < storedBytes ? await reader.read(BLOCK_BYTES) : undefined;
    if (block?.length !== BLOCK_BYTES || rest.length > BLOCK_BYTES) return undefined;
    mapBytes += BLOCK_BYTES;
    await yieldIfDue();
    const lines = (rest + block.toString("latin1")).split("\n");
    rest = lines.pop() ?? "";
    numbers.push(...lines.map(decimal));
    wanted = 1 + 2 * (numbers[0] ?? 0);
    if (!(wanted <= NUMBERS_MAX)) return undefined;
  }
  return { sizeBytes, numbers: numbers.slice(1, wanted), mapBytes };
}

/** Whether the regions follow each other within the file, and take exactly the bytes that the archive has for them. */
function fits({ sizeBytes, numbers }: SparseMap, dataBytes: number): boolean {
  if (numbers.length % 2 === 1 || !Number.isSafeInteger(sizeBytes)) return false;
  let end = 0;
  let sum = 0;
  for (let at = 0; at < numbers.length; at += 2) {
    const offset = numbers[at] as number;
    const regionBytes = numbers[at + 1] as number;
    if (!(offset >= end && regionBytes >= 0)) return false;
    end = offset + regionBytes;
    sum += regionBytes;
  }
  return end <= sizeBytes && sum === dataBytes;
}
