import { incarnationBytes } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { decodeFrame, type Frame } from "./frame.js";
import { type Position, segmentName } from "./position.js";
import { readFrameAt } from "./reader.js";

/**
 * The largest gap between frames that share a read. Reading this many extra bytes costs about as much as a separate
 * read.
 */
const GAP_BYTES_MAX = 128 * 1024;
const SPAN_BYTES_MAX = 1024 * 1024;

interface PendingRead {
  readonly at: Position;
  readonly mayShare: boolean;
  readonly resolve: (frame: Frame | Promise<Frame>) => void;
}

/**
 * Reads individual frames (checksummed records) of a journal, and combines concurrent reads of nearby frames into one
 * read. A scan of a directory tree benefits, because files that were written together have adjacent records.
 */
export class FrameReads {
  private wanted: PendingRead[] = [];

  constructor(
    private readonly volume: Volume,
    private readonly recordBytesMax: number,
  ) {}

  /**
   * Reads the frame at `at`. The payload is normally copied, so that it does not keep the whole read buffer in memory.
   * With `mayShare` the copy is skipped if the requested payloads fill at least half of that buffer.
   */
  at(at: Position, mayShare = false): Promise<Frame> {
    // The first request of a batch schedules the read. When `nextTick` is called from a microtask, its callback runs
    // after all other pending microtasks, so the requests that those make join this batch.
    if (this.wanted.length === 0) process.nextTick(() => this.readAll());
    return new Promise((resolve) => this.wanted.push({ at, mayShare, resolve }));
  }

  private readAll(): void {
    const all = this.wanted.splice(0);
    for (const some of Map.groupBy(all, ({ at }) => segmentName(at.incarnation, at.segment)).values())
      for (const run of runsOf(some)) void this.readRun(run);
  }

  private async readRun(run: readonly PendingRead[]): Promise<void> {
    const { volume, recordBytesMax } = this;
    const { incarnation, segment, offset: from } = (run[0] as PendingRead).at;
    const spanBytes = (run.at(-1) as PendingRead).at.offset - from;
    const name = volume.control(segmentName(incarnation, segment));
    // The length of the last frame is unknown, so estimate it from the spacing of the others. Any frame that cannot be
    // decoded from this read is fetched separately by `readFrameAt`, which throws if it is corrupt.
    const sizeBytes = spanBytes + Math.ceil((2 * spanBytes) / run.length);
    const piece = spanBytes > 0 ? await volume.readPiece(name, sizeBytes, from).catch(() => undefined) : undefined;
    const bytes = piece && Buffer.from(piece.buffer, piece.byteOffset, piece.length);
    const id = incarnationBytes(incarnation);
    const frames = run.map(({ at }) => bytes && decodeFrame(bytes, at.offset - from, id, recordBytesMax));
    const usedBytes = frames.reduce((sum, frame) => sum + (typeof frame === "object" ? frame.payload.length : 0), 0);
    const isDense = bytes !== undefined && 2 * usedBytes >= bytes.buffer.byteLength;
    for (const [index, { at, mayShare, resolve }] of run.entries()) {
      const frame = frames[index];
      if (typeof frame !== "object") resolve(readFrameAt(volume, at, recordBytesMax).then(copied));
      else resolve(mayShare && isDense ? frame : copied(frame));
    }
  }
}

const copied = (frame: Frame): Frame => ({ ...frame, payload: new Uint8Array(frame.payload) });

/** Sorts the frames of one segment into runs of neighbours. */
function runsOf(some: PendingRead[]): PendingRead[][] {
  const runs: PendingRead[][] = [];
  let start = 0;
  let last = 0;
  for (const each of some.sort((left, right) => left.at.offset - right.at.offset)) {
    const { offset } = each.at;
    if (runs.length === 0 || offset - last > GAP_BYTES_MAX || offset - start > SPAN_BYTES_MAX) {
      runs.push([]);
      start = offset;
    }
    runs.at(-1)?.push(each);
    last = offset;
  }
  return runs;
}
