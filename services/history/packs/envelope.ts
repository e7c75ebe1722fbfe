/** The header and the trailer of a pack. */
import { crc32c } from "@node-rs/crc32";
import {
  type IncarnationId,
  incarnationBytes,
  incarnationOf,
  type OperationId,
  partsOf,
} from "../../model/operation.js";
import { BY_HASH, BY_PATH, type KeyOrder } from "./key-order.js";
import { keyOfPack, type PackKey } from "./keys.js";
import { PackRefusedError } from "./pack.js";

export const HEADER_BYTES = 64;
export const TRAILER_BYTES = 64;

const VERSION = 1;
const ENCRYPTED = 1;
const IN_PATH_ORDER = 2;

export const newerPack = (pack: string): PackRefusedError =>
  new PackRefusedError(pack, "was written by a newer version of Safefile; start that version");

export function encodePackHeader(
  volumeId: string,
  operation: OperationId,
  key: PackKey | undefined,
  order = BY_HASH,
): Buffer {
  const { incarnation, sequence } = partsOf(operation);
  const header = Buffer.alloc(HEADER_BYTES);
  header.write("SFPACK\r\n", "latin1");
  header.writeUInt16LE(VERSION, 8);
  header.writeUInt16LE((key ? ENCRYPTED : 0) | (order === BY_PATH ? IN_PATH_ORDER : 0), 10);
  header.writeUInt32LE(key?.id ?? 0, 12);
  // A volume id is a ULID, like the id of an incarnation (a run of a replica), so the same encoder serves both.
  header.set(incarnationBytes(volumeId as IncarnationId), 16);
  header.set(incarnationBytes(incarnation), 32);
  header.writeBigUInt64LE(BigInt(sequence), 48);
  header.writeUInt32LE(crc32c(header.subarray(0, 60)), 60);
  return header;
}

const isHeader = (bytes: Buffer): boolean =>
  bytes.length >= HEADER_BYTES && bytes.readUInt32LE(60) === crc32c(bytes.subarray(0, 60));

/** Undefined for bytes that are not a valid header. */
export const volumeIdOf = (header: Buffer): string | undefined =>
  isHeader(header) ? incarnationOf(header.subarray(16, 32)) : undefined;

/** The id of the key that a header names; undefined for a plain pack, and for bytes that are not a valid header. */
export function keyIdOf(header: Buffer): number | undefined {
  if (!isHeader(header)) return undefined;
  return (header.readUInt16LE(10) & ENCRYPTED) === 0 ? undefined : header.readUInt32LE(12);
}

/** The sort order of the pack's revision table. The header must have been verified. */
export const orderOf = (header: Buffer): KeyOrder => (header.readUInt16LE(10) & IN_PATH_ORDER ? BY_PATH : BY_HASH);

/** The key of the pack with this sound header; undefined for a plain pack. Throws PackRefusedError. */
export function openHeader(pack: string, header: Buffer, keys: readonly PackKey[]): Uint8Array | undefined {
  const flags = header.readUInt16LE(10);
  if (header.readUInt16LE(8) !== VERSION || (flags & ~(ENCRYPTED | IN_PATH_ORDER)) !== 0) throw newerPack(pack);
  if ((flags & ENCRYPTED) === 0) return undefined;
  const key = keys.find(({ id }) => id === header.readUInt32LE(12));
  if (!key)
    throw new PackRefusedError(pack, "is encrypted with a key that this replica does not have; add it to the key file");
  return keyOfPack(key, header);
}

/** The end of a pack. It locates the directory, the block that lists all other blocks. */
export interface Trailer {
  readonly offset: number;
  readonly length: number;
  /** The block number of the directory, which equals the number of blocks that it lists. */
  readonly block: number;
  /** SHA-256 of the pack's header followed by the directory block. */
  readonly sha256: Uint8Array;
}

export function encodeTrailer({ offset, length, block, sha256 }: Trailer): Buffer {
  const trailer = Buffer.alloc(TRAILER_BYTES);
  trailer.writeBigUInt64LE(BigInt(offset), 0);
  trailer.writeUInt32LE(length, 8);
  trailer.writeUInt32LE(block, 12);
  trailer.set(sha256, 16);
  trailer.writeUInt32LE(crc32c(trailer.subarray(0, 52)), 52);
  trailer.write("SFPEND\r\n", 56, "latin1");
  return trailer;
}

export const isTrailer = (bytes: Buffer): boolean =>
  bytes.length === TRAILER_BYTES && bytes.readUInt32LE(52) === crc32c(bytes.subarray(0, 52));

export const decodeTrailer = (trailer: Buffer): Trailer => ({
  offset: Number(trailer.readBigUInt64LE(0)),
  length: trailer.readUInt32LE(8),
  block: trailer.readUInt32LE(12),
  sha256: trailer.subarray(16, 48),
});
