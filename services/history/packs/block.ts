/** One block of a pack: compressed, then encrypted. */
import assert from "node:assert/strict";
import { createCipheriv, createDecipheriv } from "node:crypto";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { crc32c } from "@node-rs/crc32";
import { free, freeBuffer } from "../../model/spent-buffers.js";
import { asBuffer, concatenated, sha256Of } from "./bytes.js";
import type { KeyRange } from "./table.js";

export enum BlockKind {
  contents = 1,
  revisions = 2,
  receipts = 3,
  directory = 4,
  loans = 9,
  contentPacks = 10,
  /** The two kinds in head tables: a data block, and an index block that lists data blocks. */
  heads = 5,
  section = 6,
  /** The XOR of several stored revision blocks, from which any one of them can be reconstructed. */
  parity = 15,
}

enum Codec {
  none = 0,
  zstd = 1,
}

/**
 * The uncompressed size limit of a content block. With half this size, packs are up to a fifth larger. With twice this
 * size they are a tenth smaller, but each read takes longer. The blocks of a content pack have exactly this size, so
 * it is part of the format.
 */
export const CONTENTS_BYTES_MAX = 512 * 1024;
export const BLOCK_HEADER_BYTES = 16;
const TAG_BYTES = 16;

/** Blocks are encrypted with the key of their pack, and their number as the nonce. */
export interface Cipher {
  readonly key: Uint8Array | undefined;
  readonly block: number;
}

export interface Sealed {
  readonly stored: Uint8Array;
  readonly sha256: Uint8Array;
}

function nonceOf(block: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32LE(block);
  return nonce;
}

/** A block's compressed bytes, or its raw bytes if compression saved nothing. */
export interface Compressed {
  readonly bytes: Uint8Array;
  readonly rawBytes: number;
}

/**
 * Runs a zlib call whose result is at most `bytesMax`, and detaches zlib's output buffer, which otherwise only a full
 * GC would free. The buffer is at least `Buffer.poolSize`, so that it is not a slice of Node's shared pool.
 */
function outOfZlib(bytesMax: number, call: (options: { chunkSize: number }) => Buffer): Buffer {
  const { buffer, length } = call({ chunkSize: Math.max(Buffer.poolSize, bytesMax + 1) });
  return Buffer.from((buffer as ArrayBuffer).transfer(length));
}

function compress(raw: Uint8Array, level: number): Compressed {
  const options = { params: { [constants.ZSTD_c_compressionLevel]: level }, pledgedSrcSize: raw.length };
  // No less than ZSTD_compressBound.
  const bytesMax = raw.length + (raw.length >> 8) + 64;
  const bytes = outOfZlib(bytesMax, (more) => zstdCompressSync(raw, { ...options, ...more }));
  if (bytes.length < raw.length) return { bytes, rawBytes: raw.length };
  freeBuffer(bytes);
  return { bytes: raw, rawBytes: raw.length };
}

const inflate = (bytes: Uint8Array, rawBytes: number): Buffer =>
  outOfZlib(rawBytes, (more) => zstdDecompressSync(bytes, { maxOutputLength: rawBytes, ...more }));

/** The result is a copy, also where nothing was compressed. */
export const decompress = ({ bytes, rawBytes }: Compressed): Buffer =>
  bytes.length < rawBytes ? inflate(bytes, rawBytes) : concatenated([bytes]);

/**
 * Compresses, and checks that the result decompresses to `raw`. Use it for blocks that are passed to a pack writer
 * already compressed: the writer reads those back without decompressing them, so it would miss a faulty compression.
 */
export function compressChecked(raw: Uint8Array, level: number): Compressed {
  const compressed = compress(raw, level);
  if (compressed.bytes === raw) return compressed;
  const back = decompress(compressed);
  assert(back.equals(raw), "a compressed block reads back");
  freeBuffer(back);
  return compressed;
}

export function seal(raw: Uint8Array, kind: BlockKind, level: number, cipher: Cipher): Sealed {
  const compressed = compress(raw, level);
  const sealed = sealCompressed(compressed, kind, cipher);
  if (compressed.bytes !== raw) freeBuffer(compressed.bytes);
  return sealed;
}

export const sealRun = (blocks: readonly Readonly<Parameters<typeof seal>>[]): Sealed[] =>
  blocks.map((block) => seal(...block));

/** `sealSampled` compresses `count` ranges of `sizeBytes` to see whether they shrink to `share` of their size. */
const SAMPLES = { count: 4, sizeBytes: 4096, share: 0.98 };

/** As `seal`, for a block of one content. Video, archives and the like do not compress, so samples are tried first. */
export function sealSampled(raw: Uint8Array, level: number, cipher: Cipher): Sealed {
  const { count, sizeBytes, share } = SAMPLES;
  const starts = Array.from({ length: count }, (_, at) => Math.floor((at * raw.length) / count));
  const samples = Buffer.concat(starts.map((start) => raw.subarray(start, start + sizeBytes)));
  if (compress(samples, level).bytes.length < share * samples.length)
    return seal(raw, BlockKind.contents, level, cipher);
  return sealCompressed({ bytes: raw, rawBytes: raw.length }, BlockKind.contents, cipher);
}

export function sealCompressed(
  { bytes: plain, rawBytes }: Compressed,
  kind: BlockKind,
  { key, block }: Cipher,
): Sealed {
  const codec = plain.length < rawBytes ? Codec.zstd : Codec.none;
  const header = Buffer.alloc(BLOCK_HEADER_BYTES);
  header.writeUInt32LE(plain.length + (key ? TAG_BYTES : 0), 4);
  header.writeUInt32LE(rawBytes, 8);
  header.writeUInt8(kind, 12);
  header.writeUInt8(codec, 13);
  const cipher = key && createCipheriv("aes-256-gcm", key, nonceOf(block)).setAAD(header.subarray(4));
  const stored = concatenated(
    cipher ? [header, cipher.update(plain), cipher.final(), cipher.getAuthTag()] : [header, plain],
  );
  stored.writeUInt32LE(crc32c(stored.subarray(4)), 0);
  return { stored, sha256: sha256Of(stored) };
}

/** The size of a block's raw bytes according to its header, which may be damaged. */
export const rawBytesOf = (stored: Buffer): number => (stored.length < BLOCK_HEADER_BYTES ? 0 : stored.readUInt32LE(8));

export const isBlockIntact = ({ stored, sha256 }: Sealed): boolean => sha256Of(stored).equals(sha256);

export type BlockFailure = "damaged" | "unknown codec";

/** The raw bytes of a block. Nothing is decrypted or decompressed before its digest was compared. */
export function unseal(sealed: Sealed, { key, block }: Cipher): Uint8Array | BlockFailure {
  const stored = asBuffer(sealed.stored);
  if (!isBlockIntact(sealed)) return "damaged";
  const codec = stored.readUInt8(13);
  if (!(codec in Codec)) return "unknown codec";
  let plain = stored.subarray(BLOCK_HEADER_BYTES);
  if (key) {
    const cipher = createDecipheriv("aes-256-gcm", key, nonceOf(block), { authTagLength: TAG_BYTES });
    cipher.setAAD(stored.subarray(4, BLOCK_HEADER_BYTES)).setAuthTag(plain.subarray(-TAG_BYTES));
    plain = cipher.update(plain.subarray(0, -TAG_BYTES));
    cipher.final();
  }
  const raw = codec === Codec.zstd ? inflate(plain, rawBytesOf(stored)) : plain;
  assert.equal(raw.length, rawBytesOf(stored), "a block with a sound digest has the size that its header says");
  return raw;
}

/** The CRC-32C of each range of a block's raw bytes. `ranges` has an offset and a length for each. */
export function sumRanges(sealed: Sealed, cipher: Cipher, ranges: readonly number[]): number[] | BlockFailure {
  const raw = unseal(sealed, cipher);
  if (typeof raw === "string") return raw;
  const sums: number[] = [];
  for (let at = 0; at < ranges.length; at += 2)
    sums.push(crc32c(raw.subarray(ranges[at], ranges[at]! + ranges[at + 1]!)));
  if (raw.buffer !== sealed.stored.buffer) free(raw);
  return sums;
}

export interface Block extends KeyRange {
  readonly number: number;
  readonly kind: BlockKind;
  readonly offset: number;
  readonly length: number;
  readonly sha256: Uint8Array;
  /** In a head table: the earliest time at which any path in this block is due for a retention check. */
  readonly dueMs: number;
  /** The number of its block of parity; 0 or undefined for none. */
  readonly parity?: number;
  /** For a block of revisions, if the directory has them: see block-sources.ts. */
  readonly sources?: readonly number[] | undefined;
}

/** `unseal` for several blocks. Each result is a range of `raw`, so that a thread hands over only one buffer. */
export function unsealRun(blocks: readonly Readonly<Parameters<typeof unseal>>[]) {
  const raws = blocks.map((block) => unseal(...block));
  let end = 0;
  const results = raws.map((raw): BlockFailure | [from: number, to: number] => {
    if (typeof raw === "string") return raw;
    end += raw.length;
    return [end - raw.length, end];
  });
  return { raw: concatenated(raws.filter((raw) => typeof raw !== "string")), results };
}
