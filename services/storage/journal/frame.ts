/**
 * One frame of the journal, little endian:
 *
 *     0  u32  CRC-32C of everything after this field
 *     4  u32  number of payload bytes
 *     8  u64  sequence: consecutive within the incarnation, from 1
 *    16  u64  the last sequence known durable when this frame was written
 *    24  16B  the incarnation's ULID: a frame of another journal never validates here
 *    40  u8   type
 *    41       payload
 *
 * The durable sequence (offset 16) lets a reader tell corruption from an interrupted write. Once frame n has been
 * fsynced, every frame written afterwards says so. If frame n is unreadable and such a later frame exists, acknowledged
 * data has been lost.
 */
import { crc32c } from "@node-rs/crc32";

export const FRAME_HEADER_BYTES = 41;

export enum FrameType {
  operation = 1,
  abort = 2,
  /**
   * The last frame of a cleanly closed journal. Its durable sequence proves that the records before it were fsynced.
   */
  end = 3,
  /** The only frame of a checkpoint's file; never in a journal. */
  checkpoint = 4,
  /** An entry of the audit trail; never in a journal. */
  audit = 5,
}

export interface Frame {
  readonly type: FrameType;
  readonly sequence: number;
  readonly durableSequence: number;
  readonly payload: Uint8Array;
}

/** A payload as it is written: whole, or in pieces that follow each other. */
export type Payload = Uint8Array | readonly Uint8Array[];

export const piecesOf = (payload: Payload): readonly Uint8Array[] =>
  payload instanceof Uint8Array ? [payload] : payload;
export const bytesIn = (payload: Payload): number => piecesOf(payload).reduce((sum, { length }) => sum + length, 0);

/** The frame's header, to be written right before its payload. */
export function encodeFrameHeader(frame: Omit<Frame, "payload"> & { payload: Payload }, incarnation: Buffer): Buffer {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
  header.writeUInt32LE(bytesIn(frame.payload), 4);
  header.writeBigUInt64LE(BigInt(frame.sequence), 8);
  header.writeBigUInt64LE(BigInt(frame.durableSequence), 16);
  incarnation.copy(header, 24);
  header.writeUInt8(frame.type, 40);
  let crc = crc32c(header.subarray(4));
  for (const piece of piecesOf(frame.payload)) crc = crc32c(piece, crc);
  header.writeUInt32LE(crc, 0);
  return header;
}

/** The size of the frame at `offset` according to its header, which may be damaged. */
export const frameBytesAt = (bytes: Buffer, offset: number): number =>
  FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 4);

/**
 * The frame that starts at `offset` of `bytes`; undefined when there is no valid one, `"short"` when its payload
 * reaches past the end of `bytes`.
 */
export function decodeFrame(
  bytes: Buffer,
  offset: number,
  incarnation: Buffer,
  payloadBytesMax: number,
): Frame | "short" | undefined {
  if (offset + FRAME_HEADER_BYTES > bytes.length) return "short";
  if (bytes.compare(incarnation, 0, 16, offset + 24, offset + 40) !== 0) return undefined;
  const payloadBytes = bytes.readUInt32LE(offset + 4);
  if (payloadBytes > payloadBytesMax) return undefined;
  const end = offset + FRAME_HEADER_BYTES + payloadBytes;
  if (end > bytes.length) return "short";
  if (crc32c(bytes.subarray(offset + 4, end)) !== bytes.readUInt32LE(offset)) return undefined;
  return {
    type: bytes.readUInt8(offset + 40),
    sequence: Number(bytes.readBigUInt64LE(offset + 8)),
    durableSequence: Number(bytes.readBigUInt64LE(offset + 16)),
    payload: bytes.subarray(offset + FRAME_HEADER_BYTES, end),
  };
}
