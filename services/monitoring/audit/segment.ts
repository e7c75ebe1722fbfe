/**
 * A segment is one file of an audit hash chain: `audit/<chain>/<first sequence>.<first time>.log`. Each incarnation
 * (run of a replica) writes one chain. Within a segment, the times of the entries never decrease.
 */
import { inSlices } from "../../model/async/event-loop.js";
import { type IncarnationId, incarnationBytes } from "../../model/operation.js";
import { decodeFrame, FRAME_HEADER_BYTES, type Frame } from "../../storage/journal/frame.js";
import { unless, type Volume } from "../../volume/volume.js";
import { type AuditEntry, CHAIN, decodeEntry, isCall } from "./entry.js";

export const AUDIT_DIRECTORY = "audit";
const CHAIN_NAME = new RegExp(`^${CHAIN}$`);
const LEAF = /^(\d{12,15})\.(\d{1,15})\.log$/;
/** The most bytes read from one segment. No replica writes a larger segment, so any excess counts as damage. */
const READ_BYTES_MAX = 256 * 1024 * 1024;
/** The offset of the writer's incarnation id in a frame header. */
const ID_OFFSET = 24;

export interface Segment {
  readonly chain: string;
  /** The file name, relative to `.safefile/`. */
  readonly name: string;
  readonly firstSequence: number;
  readonly firstMs: number;
}

export const chainDirectory = (chain: string): string => `${AUDIT_DIRECTORY}/${chain}`;
export const incarnationOfChain = (chain: string): IncarnationId => chain.replace(/r$/, "") as IncarnationId;
export const segmentLeaf = (sequence: number, timeMs: number): string =>
  `${String(sequence).padStart(12, "0")}.${timeMs}.log`;

export async function chainsOn(volume: Volume): Promise<string[]> {
  const names = (await volume.list(volume.control(AUDIT_DIRECTORY))) ?? [];
  return names.filter((name) => CHAIN_NAME.test(name)).sort();
}

/** The segments of a chain, oldest first. */
export async function segmentsOf(volume: Volume, chain: string): Promise<Segment[]> {
  const leaves = (await unless(["ENOTDIR"], volume.list(volume.control(chainDirectory(chain))))) ?? [];
  const segments = leaves.flatMap((leaf) => {
    const [, sequence, timeMs] = LEAF.exec(leaf) ?? [];
    const name = `${chainDirectory(chain)}/${leaf}`;
    return sequence ? { chain, name, firstSequence: Number(sequence), firstMs: Number(timeMs) } : [];
  });
  return segments.sort((left, right) => left.firstSequence - right.firstSequence);
}

export interface SegmentContents {
  readonly frames: readonly Frame[];
  readonly sizeBytes: number;
  /**
   * The offset at which the last valid frame ends. Any later bytes are still being written, are torn, or are damaged.
   */
  readonly endOffset: number;
  /** Whether there are invalid bytes before or between the valid frames. */
  readonly isDamaged: boolean;
}

/**
 * Reads a segment from `offset` on; a negative one counts from the end. Undefined when the segment has been removed.
 */
export async function readSegment(volume: Volume, segment: Segment, offset = 0): Promise<SegmentContents | undefined> {
  const read = await unless(["ENOENT"], readFrom(volume, segment, offset));
  if (!read) return undefined;
  const { sizeBytes, from, bytes } = read;
  const found: { frame: Frame; at: number }[] = [];
  for await (const each of inSlices(framesIn(bytes, segment))) found.push(each);
  const durableSequence = found.at(-1)?.frame.durableSequence ?? 0;
  const frames: Frame[] = [];
  let end = offset < 0 && from > 0 ? (found[0]?.at ?? 0) : 0;
  let isDamaged = false;
  for (const { frame, at } of found) {
    // Invalid bytes precede this frame if `at !== end`. If the entries that belong there were never fsynced, this is a
    // torn write, since unsynced pages reach the disk in any order. The segment then ends here. If the last frame's
    // `durableSequence` shows that they were fsynced, this is corruption.
    if (at !== end && durableSequence <= (frames.at(-1)?.sequence ?? segment.firstSequence - 1)) break;
    isDamaged ||= at !== end;
    frames.push(frame);
    end = at + FRAME_HEADER_BYTES + frame.payload.length;
  }
  return { frames, sizeBytes, endOffset: from + end, isDamaged };
}

async function readFrom(volume: Volume, { name }: Segment, offset: number) {
  await using open = await volume.openFollowed(volume.control(name));
  const { sizeBytes } = await open.stat();
  const from = offset < 0 ? Math.max(0, sizeBytes + offset) : Math.min(offset, sizeBytes);
  const buffer = Buffer.allocUnsafe(Math.min(sizeBytes - from, READ_BYTES_MAX));
  return { sizeBytes, from, bytes: buffer.subarray(0, await open.read(buffer, from)) };
}

/**
 * Yields all valid frames. After damage it searches for the next frame header. Text that an API caller has put into an
 * entry cannot pass for a header, because a header contains zero bytes and JSON does not.
 */
function* framesIn(bytes: Buffer, { chain }: Segment): Generator<{ frame: Frame; at: number }> {
  const id = incarnationBytes(incarnationOfChain(chain));
  for (let at = 0; at >= 0 && at < bytes.length; ) {
    const frame = decodeFrame(bytes, at, id, READ_BYTES_MAX);
    if (typeof frame === "object") {
      yield { frame, at };
      at += FRAME_HEADER_BYTES + frame.payload.length;
    } else at = bytes.indexOf(id, at + ID_OFFSET + 1) - ID_OFFSET;
  }
}

/** The entries of a segment that are about the trail itself: all but calls. */
export async function bookkeepingIn(volume: Volume, segment: Segment): Promise<AuditEntry[]> {
  const { frames = [] } = (await readSegment(volume, segment)) ?? {};
  return frames.flatMap(({ payload }) => (isCall(payload) ? [] : (decodeEntry(payload) ?? [])));
}
