/** Keys and values of a pack's tables. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import * as stored from "../gen/safefile/storage/v1/pack_pb.js";
import { decodeOperation, encodeOperation } from "../journal/record.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath, PathHash } from "../model/path.js";
import { withoutBytes } from "../model/record.js";
import type { PackedBody, PackedChange, PackedPath, PackRef, Piece } from "./pack.js";

const HASH_BYTES = 20;

/** The key of a change in the table of revisions. Revision 0 is the entry of the path itself. */
export function revisionKey(hash: PathHash, revision: number): string {
  return Buffer.from(hash + revision.toString(16).padStart(16, "0"), "hex").toString("latin1");
}

export const hashPartOf = (key: string): string => key.slice(0, HASH_BYTES);
export const isPathKey = (key: string): boolean => key.endsWith("\0\0\0\0\0\0\0\0");

export const encodePath = ({ path, ranges }: Omit<PackedPath, "changes">): Uint8Array =>
  toBinary(stored.PackedPathSchema, {
    $typeName: "safefile.storage.v1.PackedPath",
    path,
    ranges: ranges.map((range) => ({
      $typeName: "safefile.storage.v1.PackedRange" as const,
      first: BigInt(range.first),
      last: BigInt(range.last),
      firstTimeMs: BigInt(range.firstTimeMs),
      baseOperationId: range.baseOperation,
      isRemoved: range.isRemoved ?? false,
    })),
  });

export function decodePath(value: Uint8Array): Omit<PackedPath, "changes"> {
  const { path, ranges } = fromBinary(stored.PackedPathSchema, value);
  return {
    path: path as FilePath,
    ranges: ranges.map((range) => ({
      first: Number(range.first),
      last: Number(range.last),
      firstTimeMs: Number(range.firstTimeMs),
      baseOperation: range.baseOperationId as OperationId,
      ...(range.isRemoved && { isRemoved: true }),
    })),
  };
}

/** A body as it is stored: four numbers for each piece. */
export type StoredBody = number[] | "removed" | "lost";

function encodeBody(body: StoredBody): stored.PackedBody | undefined {
  if (body.length === 0) return undefined;
  return {
    $typeName: "safefile.storage.v1.PackedBody",
    pieces: typeof body === "string" ? [] : body,
    isRemoved: body === "removed",
    isLost: body === "lost",
  };
}

/** `packs` is the pack that has these numbers, and then its bases. */
export const decodePieces = (numbers: readonly number[], packs: readonly PackRef[]): Piece[] =>
  Array.from({ length: numbers.length / 4 }, (_, at) => ({
    pack: packs[numbers[4 * at]!]!,
    block: numbers[4 * at + 1]!,
    offset: numbers[4 * at + 2]!,
    length: numbers[4 * at + 3]!,
  }));

function decodeBody(body: stored.PackedBody | undefined, packs: readonly PackRef[]): PackedBody {
  if (body?.isRemoved) return "removed";
  return body?.isLost ? "lost" : decodePieces(body?.pieces ?? [], packs);
}

export const encodeChange = (change: PackedChange<StoredBody>): Uint8Array =>
  toBinary(stored.PackedChangeSchema, {
    $typeName: "safefile.storage.v1.PackedChange",
    record: encodeOperation(withoutBytes(change.record)),
    untilMs: BigInt(change.untilMs),
    body: encodeBody(change.body),
    externalBody: encodeBody(change.externalBody),
  });

export function decodeChange(value: Uint8Array, packs: readonly PackRef[]): PackedChange {
  const change = fromBinary(stored.PackedChangeSchema, value);
  return {
    // From a copy: the digests of a record are views, and would keep the whole block in memory.
    record: decodeOperation(Buffer.from(change.record)),
    untilMs: Number(change.untilMs),
    body: decodeBody(change.body, packs),
    externalBody: decodeBody(change.externalBody, packs),
  };
}

/** Bytes that each encoded record of `operation` contains: its field `operation_id`. */
export const signatureOf = (operation: OperationId): Buffer =>
  Buffer.from(`\n${String.fromCharCode(operation.length)}${operation}`, "latin1");

export type Place = Omit<Piece, "pack">;

export function encodePlace({ block, offset, length }: Place): Buffer {
  const value = Buffer.alloc(12);
  for (const [at, number] of [block, offset, length].entries()) value.writeUInt32LE(number, 4 * at);
  return value;
}

export const decodePlace = (value: Buffer): Place => ({
  block: value.readUInt32LE(0),
  offset: value.readUInt32LE(4),
  length: value.readUInt32LE(8),
});
