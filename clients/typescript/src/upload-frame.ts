import { create, toBinary } from "@bufbuild/protobuf";
import { UploadFileRequestSchema, type UploadHeader } from "./gen/safefile/v1/file_ops_service_pb.js";

/** One message of an upload before it is encoded. */
export type UploadFrame = { readonly header: UploadHeader } | UploadChunk;

export interface UploadChunk {
  readonly data: Uint8Array;
  readonly offset: number;
  /** Undefined tells the server not to check the chunk. */
  readonly crc32c: number | undefined;
}

/**
 * The most bytes that protobuf adds to a chunk's data. Each field has a one-byte tag, followed by the chunk's length
 * (up to 10 bytes), the data's length (5), the offset (10) or the CRC (4).
 */
const OVERHEAD_BYTES_MAX = 33;

/**
 * Encodes a frame as an UploadFileRequest. A chunk goes into a buffer from `allocate`, which may be longer than asked
 * for.
 */
export function encodeUploadFrame(
  frame: UploadFrame,
  allocate: (sizeBytes: number) => Buffer = Buffer.allocUnsafe,
): Buffer {
  if ("data" in frame) return encodeChunk(UploadFileRequestSchema.field.chunk.number, frame, allocate);
  const message = create(UploadFileRequestSchema, { part: { case: "header", value: frame.header } });
  const bytes = toBinary(UploadFileRequestSchema, message);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Encodes a chunk by hand, because nearly all bytes of an upload pass through here. This copies the data once, while
 * `toBinary` copies it three times and grows its buffer by doubling. A test checks that both give the same bytes.
 */
export function encodeChunk(
  field: number,
  { data, offset, crc32c }: UploadChunk,
  allocate: (sizeBytes: number) => Buffer,
): Buffer {
  const innerBytes =
    (data.length > 0 ? 1 + varintBytes(data.length) + data.length : 0) +
    (offset > 0 ? 1 + varintBytes(offset) : 0) +
    (crc32c === undefined ? 0 : 5);
  const out = allocate(data.length + OVERHEAD_BYTES_MAX);
  // The tag of the request's length-delimited field. One byte suffices, because `field` is below 16.
  out[0] = (field << 3) | 2;
  let at = writeVarint(out, 1, innerBytes);
  if (data.length > 0) {
    // ContentChunk.data = 1, length-delimited.
    out[at] = 0x0a;
    at = writeVarint(out, at + 1, data.length);
    out.set(data, at);
    at += data.length;
  }
  if (offset > 0) {
    // ContentChunk.offset = 2, varint.
    out[at] = 0x10;
    at = writeVarint(out, at + 1, offset);
  }
  if (crc32c !== undefined) {
    // ContentChunk.crc32c = 3, fixed 32 bits.
    out[at] = 0x1d;
    at = out.writeUInt32LE(crc32c, at + 1);
  }
  return out.subarray(0, at);
}

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest > 127; rest = Math.floor(rest / 128)) bytes++;
  return bytes;
}

/** Writes a varint, and returns the position after it. It divides, because JavaScript's shifts truncate to 32 bits. */
function writeVarint(out: Buffer, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) out[at++] = (rest % 128) | 128;
  out[at++] = rest;
  return at;
}
