/**
 * Reads a journal (write-ahead log), which is a series of segment files. Each record is stored as a checksummed frame.
 * The frame header has the record's sequence number, and a durable sequence: the last record that had been fsynced when
 * the frame was written. A batch is a group of frames that share one fsync.
 */

import { type IncarnationId, incarnationBytes } from "../../model/operation.js";
import { freeBuffer, spend } from "../../model/spent-buffers.js";
import { type Handle, unless, type Volume } from "../../volume/volume.js";
import { decodeFrame, FRAME_HEADER_BYTES, type Frame, frameBytesAt } from "./frame.js";
import { JOURNAL_START, type Mark, type Position, segmentName } from "./position.js";

/**
 * What a reader does where no valid record follows:
 *
 *     strict       throws if a later frame of the segment shows that a record was durable here; otherwise stops
 *     following    stops, and tries again at the next call: a writer may be about to write it
 *     salvaging    skips the record if later records show that it is damaged
 */
export type ReadMode = "strict" | "following" | "salvaging";

const WINDOW_BYTES = 1024 * 1024;
/** The size of the first read in `readFrameAt`. Most records fit, and need no second read. */
const FIRST_PIECE_BYTES = 8 * 1024;

/** Which part of a journal to read; all of it by default. */
export interface JournalRange {
  /** Where to begin. `sequence` is undefined at the start of a segment if the last record before it is not known. */
  readonly from?: Omit<Mark, "sequence"> & { readonly sequence: number | undefined };
  /** Whether to end with the segment in which the reading begins. */
  readonly isOneSegment?: boolean;
  /** The size of the window, the buffer that one read fills. Callers that expect few records choose a small one. */
  readonly windowBytes?: number;
}

export interface LocatedFrame extends Frame {
  readonly at: Position;
}

/** A record does not read back as it was written, though records after it do (I9). */
export class JournalCorruptError extends Error {
  constructor(
    readonly at: Position,
    problem: string,
  ) {
    super(`journal ${at.incarnation}, segment ${at.segment}, offset ${at.offset}: ${problem}`);
    this.name = "JournalCorruptError";
  }
}

/**
 * Reads one journal. Each call of `readOn` continues where the last one ended, so a reader can tail a journal that is
 * still being written.
 *
 * Invalid bytes after the last valid record are corruption if a later frame's durable sequence shows that the missing
 * record had been fsynced (I9). Otherwise they are a torn tail. Later valid frames of the same batch prove nothing,
 * because any subset of the pages of an unsynced batch may have reached the disk.
 */
export class JournalReader {
  private segment: number;
  private offset: number;
  /** The last sequence that was read; undefined at the start of a later segment until its first record is read. */
  private sequence: number | undefined;
  private readonly id: Buffer;
  /**
   * Whether the last read stopped at an invalid record that a later frame declares durable. That record is corrupt, or
   * was not visible yet.
   */
  isBlocked = false;
  /** Whether the last read reached the end of what its segment held then. */
  wasAtEnd = false;

  constructor(
    private readonly volume: Volume,
    private readonly incarnation: IncarnationId,
    private readonly recordBytesMax: number,
    private readonly reading: ReadMode,
    private readonly span: JournalRange = {},
  ) {
    this.id = incarnationBytes(incarnation);
    ({ segment: this.segment, offset: this.offset, sequence: this.sequence } = span.from ?? JOURNAL_START);
  }

  /** The records that were appended since the last call, a window at a time. */
  async *readOn(): AsyncGenerator<LocatedFrame[]> {
    const windowBytes = this.span.windowBytes ?? WINDOW_BYTES;
    for (;;) {
      const frames = await this.readWindow(windowBytes);
      if (frames.length > 0) {
        yield frames;
        continue;
      }
      if (this.span.isOneSegment) return;
      if (!(await this.hasNextSegment())) return;
      // The next segment exists, so the current one is complete. Read it once more before moving on: its last batch may
      // have been written since the read above.
      const last = await this.readWindow(windowBytes);
      if (last.length > 0) {
        yield last;
        continue;
      }
      this.segment += 1;
      this.offset = 0;
      // This mode skips damage, which may have hidden the last records of the previous segment. So accept any sequence
      // number at the start of the new segment.
      if (this.reading === "salvaging") this.sequence = undefined;
    }
  }

  /**
   * The valid records within the next `sizeBytes`, by one call to the volume. It stops at anything else, and proves
   * nothing about what follows: that takes `readOn`.
   */
  async readNext(sizeBytes: number): Promise<LocatedFrame[]> {
    const { volume, incarnation, segment, offset: from } = this;
    const name = volume.control(segmentName(incarnation, segment));
    const piece = (await unless(["ENOENT"], volume.readPiece(name, sizeBytes, from))) ?? new Uint8Array();
    const bytes = Buffer.from(piece.buffer, piece.byteOffset, piece.length);
    const frames: LocatedFrame[] = [];
    for (;;) {
      const frame = decodeFrame(bytes, this.offset - from, this.id, this.recordBytesMax);
      if (typeof frame !== "object" || frame.sequence - 1 !== this.sequence || frame.durableSequence > this.sequence)
        return frames;
      frames.push({ ...frame, at: { incarnation, segment, offset: this.offset } });
      this.sequence = frame.sequence;
      this.offset += FRAME_HEADER_BYTES + frame.payload.length;
    }
  }

  async hasNextSegment(): Promise<boolean> {
    return (await this.volume.stat(this.volume.control(segmentName(this.incarnation, this.segment + 1)))) !== undefined;
  }

  /**
   * Reads one window of records. If it meets damage after valid records, it returns those, and the next call throws.
   */
  private async readWindow(windowBytes: number): Promise<LocatedFrame[]> {
    const frames: LocatedFrame[] = [];
    try {
      // A segment that compaction removes during the read is treated as empty.
      return (await unless(["ENOENT"], this.readInto(frames, windowBytes))) ?? [];
    } catch (error) {
      const last = frames.at(-1);
      if (!last || !(error instanceof JournalCorruptError)) throw error;
      this.sequence = last.sequence;
      this.offset = last.at.offset + FRAME_HEADER_BYTES + last.payload.length;
      return frames;
    }
  }

  private async readInto(frames: LocatedFrame[], windowBytes: number): Promise<LocatedFrame[]> {
    const name = this.volume.control(segmentName(this.incarnation, this.segment));
    await using open = await this.volume.openFollowed(name);
    const bytes = await readUpTo(open, windowBytes, this.offset);
    this.wasAtEnd = false;
    let at = 0;
    let sequence = this.sequence;
    for (;;) {
      const frame = decodeFrame(bytes, at, this.id, this.recordBytesMax);
      if (frame === "short" && bytes.length === windowBytes) {
        if (at === 0) return await this.readWindow(windowBytes * 2); // one frame larger than the window
        break;
      }
      if (frame === "short" || frame === undefined) {
        const before = sequence ?? -1;
        if (this.reading === "strict" && !(await this.isTornTail(open, this.offset + at, before)))
          return await this.readWindow(windowBytes); // the writer has completed it meanwhile
        const next = this.reading === "strict" ? undefined : this.behindDamage(bytes, at, before);
        // Only a frame of a later batch can prove that the invalid record was durable. That frame may lie beyond the
        // window, so retry with a larger window.
        const isOpen = this.reading !== "strict" && !next && at === 0 && bytes.length === windowBytes;
        if (isOpen && this.seemsWritten(bytes)) return await this.readWindow(windowBytes * 2);
        this.isBlocked = next !== undefined;
        this.wasAtEnd = !next && !this.seemsWritten(bytes.subarray(at));
        if (!next || this.reading === "following") break;
        [at, sequence] = next;
        continue;
      }
      sequence ??= frame.sequence - 1;
      if (frame.sequence !== sequence + 1)
        throw this.corrupt(at, `sequence ${frame.sequence} where ${sequence + 1} was due`);
      if (frame.durableSequence > sequence)
        throw this.corrupt(
          at,
          `sequence ${frame.durableSequence} was durable, but the records before this one end with ${sequence}`,
        );
      frames.push({
        ...frame,
        at: { incarnation: this.incarnation, segment: this.segment, offset: this.offset + at },
      });
      sequence = frame.sequence;
      at += FRAME_HEADER_BYTES + frame.payload.length;
    }
    if (frames.length === 0) freeBuffer(bytes);
    this.sequence = sequence;
    this.offset += at;
    return frames;
  }

  /**
   * Returns true if the invalid bytes at `from` are a torn tail, which means that no later frame declares the missing
   * record durable. If a frame does, the record is read again. Returns false if a concurrent writer has completed it
   * meanwhile, and otherwise throws JournalCorruptError.
   */
  private async isTornTail(handle: Handle, from: number, sequence: number): Promise<boolean> {
    for (let offset = from, isEnd = false; !isEnd; offset += WINDOW_BYTES) {
      // Windows overlap by the maximum record size, so that a record across a window boundary is not missed.
      const windowBytes = WINDOW_BYTES + FRAME_HEADER_BYTES + this.recordBytesMax;
      const bytes = await readUpTo(handle, windowBytes, offset);
      for (let found = bytes.indexOf(this.id); found !== -1; found = bytes.indexOf(this.id, found + 1)) {
        if (found < 24 || found - 24 + offset <= from) continue;
        const frame = decodeFrame(bytes, found - 24, this.id, this.recordBytesMax);
        if (typeof frame !== "object" || frame.durableSequence <= sequence) continue;
        if (await this.hasCome(handle, from, sequence)) return false;
        throw this.corrupt(from - this.offset, `bad record, though sequence ${frame.sequence} says it was durable`);
      }
      isEnd = bytes.length < windowBytes;
      freeBuffer(bytes);
    }
    return true;
  }

  /**
   * Finds the next valid frame after the invalid record at `at`, so that one corrupt record does not hide others.
   * Returns undefined unless a later frame shows that the invalid record, and thus its whole batch, was durable.
   */
  private behindDamage(bytes: Buffer, at: number, sequence: number): [at: number, sequence: number] | undefined {
    let first: [at: number, sequence: number] | undefined;
    for (let found = bytes.indexOf(this.id, at); found !== -1; found = bytes.indexOf(this.id, found + 1)) {
      const frame = found - 24 > at && decodeFrame(bytes, found - 24, this.id, this.recordBytesMax);
      // Skip a valid frame with an earlier sequence. It is user data inside a record: someone has stored a copy of this
      // journal as a file.
      if (typeof frame !== "object" || frame.sequence <= sequence) continue;
      first ??= [found - 24, frame.sequence - 1];
      if (frame.durableSequence > sequence) return first;
    }
    return undefined;
  }

  /** Whether `bytes` hold more than preallocated zeros: they start with non-zero bytes, or contain a frame header. */
  private seemsWritten(bytes: Buffer): boolean {
    return bytes.subarray(0, FRAME_HEADER_BYTES).some((byte) => byte !== 0) || bytes.includes(this.id);
  }

  /** Whether the record due at `from` is there after all: another process may be writing this journal. */
  private async hasCome(handle: Handle, from: number, sequence: number): Promise<boolean> {
    const bytes = await readUpTo(handle, FRAME_HEADER_BYTES + this.recordBytesMax, from);
    const frame = decodeFrame(bytes, 0, this.id, this.recordBytesMax);
    return typeof frame === "object" && frame.sequence === sequence + 1;
  }

  private corrupt(at: number, problem: string): JournalCorruptError {
    const position = { incarnation: this.incarnation, segment: this.segment, offset: this.offset + at };
    return new JournalCorruptError(position, problem);
  }
}

/**
 * Reads up to `sizeBytes`, and shrinks the buffer to the bytes read. V8 schedules garbage collections by the allocated
 * size of buffers. Large, nearly empty buffers would cause needless collections, and then make V8 tolerate more
 * garbage.
 */
async function readUpTo(handle: Pick<Handle, "read">, sizeBytes: number, from: number): Promise<Buffer> {
  const window = Buffer.allocUnsafeSlow(sizeBytes);
  const length = await handle.read(window, from);
  spend(length);
  return length === sizeBytes ? window : Buffer.from(window.buffer.transfer(length));
}

/** Reads the one frame at `position`, checking all of it. Throws JournalCorruptError. */
export async function readFrameAt(volume: Volume, position: Position, recordBytesMax: number): Promise<Frame> {
  const id = incarnationBytes(position.incarnation);
  const name = volume.control(segmentName(position.incarnation, position.segment));
  const read = async (sizeBytes: number): Promise<Buffer> => {
    const piece = await volume.readPiece(name, sizeBytes, position.offset);
    return Buffer.from(piece.buffer, piece.byteOffset, piece.length);
  };
  const start = await read(FIRST_PIECE_BYTES);
  let frame = decodeFrame(start, 0, id, recordBytesMax);
  // The record is longer than the first read, so read again with the length from its header. A short first read means
  // that the segment has ended, and a second read would not help.
  if (frame === "short" && start.length === FIRST_PIECE_BYTES)
    frame = decodeFrame(await read(frameBytesAt(start, 0)), 0, id, recordBytesMax);
  if (typeof frame !== "object") throw new JournalCorruptError(position, "no valid record there");
  return frame;
}
