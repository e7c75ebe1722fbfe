import { type IncarnationId, incarnationBytes } from "../../model/operation.js";
import { freeBuffer } from "../../model/spent-buffers.js";
import { type Handle, unless, type Volume } from "../../volume/volume.js";
import { decodeFrame, FRAME_HEADER_BYTES, type Frame, frameBytesAt } from "./frame.js";
import { JOURNAL_START, type Mark, type Position, segmentName } from "./position.js";

/**
 * What a reader does where no valid record follows:
 *
 *     strict       searches the rest of the segment for a sign that there was one, and throws if it finds any
 *     following    stops, and tries again at the next call: a writer may be about to write it
 *     salvaging    goes on behind it if later records show that it is damaged
 */
export type ReadMode = "strict" | "following" | "salvaging";

const WINDOW_BYTES = 1024 * 1024;
/** What `readFrameAt` reads at first: most records are shorter. */
const FIRST_PIECE_BYTES = 8 * 1024;

/** Which part of a journal to read; all of it by default. */
export interface JournalRange {
  /** Where to begin. `sequence` is undefined at the start of a segment if the last record before it is not known. */
  readonly from?: Omit<Mark, "sequence"> & { readonly sequence: number | undefined };
  /** Whether to end with the segment in which the reading begins. */
  readonly isOneSegment?: boolean;
  /** How much to read at once: less where hardly any record is expected. */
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
 * Reads one journal. Each call of `readOn` goes on where the last one ended, so a reader can follow a journal that is
 * still being written. What follows the last valid record is corruption if a later record says that it was durable, and
 * a torn tail otherwise.
 */
export class JournalReader {
  private segment: number;
  private offset: number;
  /** The last sequence that was read; undefined at the start of a later segment until its first record is read. */
  private sequence: number | undefined;
  private readonly id: Buffer;
  /** Whether a later record vouches for the one that stopped the last look: it is damaged, or was not visible yet. */
  isBlocked = false;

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
      const next = this.volume.control(segmentName(this.incarnation, this.segment + 1));
      if (!(await this.volume.stat(next))) return;
      // The writer begins a segment only after the last batch of this one is durable, so look once more.
      const last = await this.readWindow(windowBytes);
      if (last.length > 0) {
        yield last;
        continue;
      }
      this.segment += 1;
      this.offset = 0;
      // The last records of the segment before may be damaged, so the next sequence is unknown.
      if (this.reading === "salvaging") this.sequence = undefined;
    }
  }

  /** The sound records before damage are returned first. The next call meets the damage again. */
  private async readWindow(windowBytes: number): Promise<LocatedFrame[]> {
    const frames: LocatedFrame[] = [];
    try {
      // A segment that compaction removes meanwhile ends as one that was gone before.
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
        // The record that vouches for a damaged one follows its whole batch, which may be larger than the window.
        const isOpen = this.reading !== "strict" && !next && at === 0 && bytes.length === windowBytes;
        if (isOpen && this.seemsWritten(bytes)) return await this.readWindow(windowBytes * 2);
        this.isBlocked = next !== undefined;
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
   * Whether there is only a torn tail at `from`. False if the record due there has been written since the last look;
   * throws if a later record says that it was durable. Valid records alone prove nothing: of a batch that was never
   * flushed, any pages may have reached the disk.
   */
  private async isTornTail(handle: Handle, from: number, sequence: number): Promise<boolean> {
    for (let offset = from, isEnd = false; !isEnd; offset += WINDOW_BYTES) {
      // Windows overlap by the largest record, so that none hides on a seam.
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
   * Where records go on behind damage, if a later one says that the record due at `at` was durable. Then so were the others
   * of its batch. So a search for one record is not stopped by damage to another.
   */
  private behindDamage(bytes: Buffer, at: number, sequence: number): [at: number, sequence: number] | undefined {
    let first: [at: number, sequence: number] | undefined;
    for (let found = bytes.indexOf(this.id, at); found !== -1; found = bytes.indexOf(this.id, found + 1)) {
      const frame = found - 24 > at && decodeFrame(bytes, found - 24, this.id, this.recordBytesMax);
      // An earlier frame is part of a content: a copy of this journal.
      if (typeof frame !== "object" || frame.sequence <= sequence) continue;
      first ??= [found - 24, frame.sequence - 1];
      if (frame.durableSequence > sequence) return first;
    }
    return undefined;
  }

  /** Whether `bytes` are more than the zeros that are written ahead: they begin with something, or hold a header. */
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
 * Reads into a buffer that ends with the bytes. V8 counts a buffer whole, so a few windows that are nearly empty would
 * make it collect the heap, and then allow that much more garbage.
 */
async function readUpTo(handle: Pick<Handle, "read">, sizeBytes: number, from: number): Promise<Buffer> {
  const window = Buffer.allocUnsafeSlow(sizeBytes);
  const length = await handle.read(window, from);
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
  // The header of a longer record says how much to read. After fewer bytes than asked for, the segment has ended.
  if (frame === "short" && start.length === FIRST_PIECE_BYTES)
    frame = decodeFrame(await read(frameBytesAt(start, 0)), 0, id, recordBytesMax);
  if (typeof frame !== "object") throw new JournalCorruptError(position, "no valid record there");
  return frame;
}
