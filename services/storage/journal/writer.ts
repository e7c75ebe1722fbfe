import assert from "node:assert/strict";
import { asHint } from "../../model/async/hint.js";
import { type IncarnationId, incarnationBytes } from "../../model/operation.js";
import { fromReserve, isFull, mayUseReserve, withoutReserve } from "../../volume/reserve/reserve-use.js";
import { DurabilityError, type Handle, ignoreRefusal, succeeded, type Volume } from "../../volume/volume.js";
import {
  bytesIn,
  decodeFrame,
  encodeFrameHeader,
  FRAME_HEADER_BYTES,
  FrameType,
  frameBytesAt,
  type Payload,
  piecesOf,
} from "./frame.js";
import { statMember } from "./members.js";
import { journalDirectory, type Mark, type Position, segmentName } from "./position.js";
import { rescueSegment } from "./rescue.js";

export interface JournalLimits {
  /** The size at which the writer closes a segment (one file of the journal) and starts the next. */
  readonly segmentBytesMax: number;
  /** How much space is preallocated with zeros at a time, so that most flushes need not record a new file size. */
  readonly growBytes: number;
  /**
   * How many preallocated bytes ordinary records must leave unused. They are kept for records that must be written even
   * on a full volume: aborts, and the end frame that marks a clean shutdown.
   */
  readonly reserveBytes: number;
  /** Largest payload of one record; a reader trusts no length above it. */
  readonly recordBytesMax: number;
}

export interface Appended extends Position {
  readonly sequence: number;
  /** Bytes of all records before it, in all segments. */
  readonly bytesBefore: number;
}

/** The end of the durable part of a journal that is being written. */
export interface JournalEnd extends Mark {
  /** Bytes of all records up to there, in all segments. */
  readonly bytes: number;
}

/** The preallocation step on a full volume, where `growBytes` would not fit. */
const LITTLE_BYTES = 32 * 1024;
/** The least first preallocation step of a later segment. Like every step, it is cut to `growBytes`. */
const FIRST_BYTES_MIN = 128 * 1024;

/** Whether a record may use the segment's last `reserveBytes`, which are kept free for a full volume. */
type Space = "ordinary" | "reserve";

interface Waiting {
  readonly type: FrameType;
  readonly payload: Payload;
  /** The size of the frame, including its header. */
  readonly sizeBytes: number;
  readonly space: Space;
  /**
   * Whether the record belongs to work that frees space, such as a delete. Such work may draw on the volume-wide space
   * reserve, which is separate from the segment's `reserveBytes` (I20).
   */
  readonly isFreeing: boolean;
  readonly done: (appended: Appended) => void;
  readonly failed: (error: unknown) => void;
}

/**
 * The write-ahead log of this incarnation (one run of a replica process), with a single writer and group commit. A
 * record that arrives while no flush is running is flushed at once; all that arrive meanwhile share the next fdatasync.
 *
 * Invariant: `append` resolves only when the record is durable, and reports a full volume only if no part of the record
 * remains. Space is preallocated with zeros, so most flushes need not update the file size, and ENOSPC occurs before
 * any record byte is written (I11). A copy-on-write file system may still run out of space; the partial batch is then
 * truncated. Any other failure may have left records behind, and ends this incarnation (I10).
 *
 * Someone may delete the open segment file, and records written to it would then vanish with the process. So a batch of
 * records is acknowledged only if the segment's path still leads to the open inode. Otherwise the segment is first
 * recreated from the open file (I19).
 *
 *     not begun   the volume was full or read-only: there is no file, and each batch tries to `begin` one
 *     open        batches are written and flushed
 *     failed      a write, flush or close failed: every append is rejected, and `onFailure` ends the process
 *     closed      `close` has written the end frame: every append is rejected
 */
export class JournalWriter {
  private waiting: Waiting[] = [];
  private flushing: Promise<void> | undefined;
  private failure: unknown;
  private closing = false;
  private sealed = 0;
  /** Whether `seal` has asked for the current batch to start a new segment. */
  private isSealing = false;
  private mayHaveSuccessor = false;
  private sequence = 0;
  private durableSequence = 0;
  private segment = 0;
  private offset = 0;
  private bytes = 0;
  private allocatedBytes = 0;
  private handle: Handle | undefined;
  /** The inode of the open segment. */
  private inode = 0n;
  /** Pending calls of `keepName`. */
  private readonly checks: PromiseWithResolvers<void>[] = [];
  private readonly id: Buffer;
  private readonly zeros: Uint8Array;

  private constructor(
    private readonly volume: Volume,
    private readonly incarnation: IncarnationId,
    private readonly limits: JournalLimits,
    private readonly onFailure: (error: unknown) => void,
    private readonly beforeBegin: () => Promise<void>,
    /** Called after the segment `name` was found unlinked or replaced, and has been recreated. */
    private readonly onRescue: (name: string) => void,
  ) {
    this.id = incarnationBytes(incarnation);
    this.zeros = new Uint8Array(limits.growBytes);
  }

  /**
   * Opens the writer and tries to create the journal. On a full or read-only volume, a later append creates it instead.
   * The journal must not exist before the process's identity file, `incarnations/<id>`. `beforeBegin` runs before each
   * attempt to create the journal, and can prevent it by throwing.
   */
  static async open(
    volume: Volume,
    incarnation: IncarnationId,
    limits: JournalLimits,
    onFailure: (error: unknown) => void,
    beforeBegin: () => Promise<void> = async () => undefined,
    onRescue: (name: string) => void = () => undefined,
  ): Promise<JournalWriter> {
    const writer = new JournalWriter(volume, incarnation, limits, onFailure, beforeBegin, onRescue);
    if (await statMember(volume, incarnation)) await writer.begin().catch(ignoreRefusal);
    return writer;
  }

  private async begin(sizeBytes = this.limits.reserveBytes, stepBytes?: number): Promise<void> {
    await this.beforeBegin();
    const directory = this.volume.control(journalDirectory(this.incarnation));
    await this.volume.makeDirectory(directory);
    try {
      await this.volume.syncDirectory(this.volume.control("journal"));
      await this.beginSegment(sizeBytes, stepBytes);
    } catch (error) {
      await this.volume.removeDirectory(directory).catch(() => undefined);
      throw error;
    }
  }

  get end(): JournalEnd {
    return { sequence: this.sequence, segment: Math.max(1, this.segment), offset: this.offset, bytes: this.bytes };
  }

  /**
   * Resolves when the record is durable (I1). Rejects with ENOSPC, EDQUOT or EROFS if no part of the record is in the
   * journal. Rejects with DurabilityError if the record may or may not be there; all later appends then fail, too.
   */
  append(type: FrameType, payload: Payload, space: Space = "ordinary"): Promise<Appended> {
    if (this.failure) return Promise.reject(this.failure);
    if (this.closing) return Promise.reject(new DurabilityError(new Error("the journal is closed")));
    const payloadBytes = bytesIn(payload);
    if (payloadBytes > this.limits.recordBytesMax)
      return Promise.reject(new RangeError(`${this.limits.recordBytesMax} bytes in one journal record`));
    return new Promise((done, failed) => {
      const sizeBytes = FRAME_HEADER_BYTES + payloadBytes;
      this.waiting.push({ type, payload, sizeBytes, space, isFreeing: mayUseReserve(), done, failed });
      this.flushing ??= withoutReserve(() => this.flush());
    });
  }

  /**
   * Whether the open segment has a sound frame at `at`, which is about `likelyBytes` long. The segment may be closed
   * during the read, so an error counts as false, and the caller has to read the file by its name to know more.
   */
  async hasFrameAt({ segment, offset }: Omit<Position, "incarnation">, likelyBytes: number): Promise<boolean> {
    const { handle, id, limits } = this;
    if (!handle || segment !== this.segment) return false;
    const read = async (sizeBytes: number): Promise<Buffer> => {
      const bytes = Buffer.allocUnsafe(sizeBytes);
      if (handle.readCached?.(bytes, offset)) return bytes;
      return bytes.subarray(0, (await asHint(handle.read(bytes, offset))) ?? 0);
    };
    const start = await read(Math.min(this.offset - offset, FRAME_HEADER_BYTES + likelyBytes));
    let frame = decodeFrame(start, 0, id, limits.recordBytesMax);
    if (frame === "short" && start.length >= FRAME_HEADER_BYTES)
      frame = decodeFrame(await read(frameBytesAt(start, 0)), 0, id, limits.recordBytesMax);
    return typeof frame === "object";
  }

  /** Makes the next ordinary record begin a new segment, so that compaction can remove this one. */
  seal(): void {
    this.sealed = this.segment;
  }

  /**
   * Recreates the open segment if it was unlinked. Every flush makes the same check, so only an idle journal needs
   * this.
   */
  keepName(): Promise<void> {
    if (!this.handle || this.closing || this.failure) return Promise.resolve();
    const check = Promise.withResolvers<void>();
    this.checks.push(check);
    this.flushing ??= this.flush();
    return check.promise;
  }

  /** Waits for the flush under way, writes the end frame and closes the file. A failed close ends the process (I10). */
  async close(): Promise<void> {
    const end = this.handle && this.append(FrameType.end, new Uint8Array(), "reserve");
    this.closing = true;
    await end?.catch(() => undefined); // the end frame only confirms what is already durable
    await this.flushing;
    await this.handle?.[Symbol.asyncDispose]();
    this.handle = undefined;
  }

  private async flush(): Promise<void> {
    // One turn of the event loop lets requests that arrived together share the first flush.
    await new Promise(setImmediate);
    while (this.waiting.length + this.checks.length > 0) {
      for (const { resolve, reject } of this.checks.splice(0)) await this.rescueIfNameless().then(resolve, reject);
      let batch = this.waiting;
      this.waiting = [];
      try {
        if (!this.handle) await this.begin();
        await this.preallocate(batch.filter((each) => each.space === "ordinary"));
      } catch (error) {
        const fitting = await this.fitIntoReserves(batch, error);
        for (const each of batch) if (!fitting.includes(each)) each.failed(error);
        batch = fitting;
      }
      try {
        if (batch.length > 0) await this.writeBatch(batch);
      } catch (error) {
        for (const each of batch) each.failed(error);
      }
    }
    this.flushing = undefined;
  }

  /** Preallocates space for `batch` plus `reserveBytes`. Throws the volume's error when it is full. */
  private async preallocate(batch: readonly Waiting[]): Promise<void> {
    if (this.failure) throw this.failure;
    const sizeBytes = sizeOf(batch);
    if (sizeBytes === 0) return;
    const wantedBytes = sizeBytes + this.limits.reserveBytes;
    this.isSealing = this.sealed === this.segment && this.offset > 0;
    const isSealed = this.isSealing || this.offset + sizeBytes > this.limits.segmentBytesMax;
    // Try a requested rotation only once. If it fails on a full volume, later records may still fit into this segment.
    this.sealed = 0;
    if (this.offset > 0 && isSealed) {
      await this.rescueIfNameless();
      // Each compaction ends a segment, so a quiet journal would otherwise write far more zeros than records.
      await this.beginSegment(wantedBytes, Math.max(FIRST_BYTES_MIN, 2 * this.offset));
    }
    await this.grow(wantedBytes);
  }

  /** The records of `batch` that can use reserved space after preallocation has failed with `error`. */
  private async fitIntoReserves(batch: readonly Waiting[], error: unknown): Promise<Waiting[]> {
    const freeing = batch.filter((each) => each.isFreeing && (each.space === "ordinary" || !this.handle));
    const hasSpace = freeing.length > 0 && isFull(error) && (await this.preallocateMinimum(sizeOf(freeing)));
    return batch.filter((each) => (each.space === "reserve" ? this.handle : hasSpace && each.isFreeing));
  }

  /**
   * Preallocates in small steps on a full volume. Tries the current segment first, and then a new segment that draws on
   * the volume-wide reserve. Returns whether either has worked.
   */
  private async preallocateMinimum(sizeBytes: number): Promise<boolean> {
    const wantedBytes = sizeBytes + this.limits.reserveBytes;
    const done = (call: Promise<void>): Promise<boolean> =>
      call.then(
        () => true,
        () => false,
      );
    if (this.handle && !this.isSealing && (await done(this.grow(wantedBytes, LITTLE_BYTES)))) return true;
    const begin = () =>
      this.handle ? this.beginSegment(wantedBytes, LITTLE_BYTES) : this.begin(wantedBytes, LITTLE_BYTES);
    return await done(fromReserve(begin));
  }

  private async writeBatch(batch: Waiting[]): Promise<void> {
    if (this.failure) throw this.failure;
    if (this.mayHaveSuccessor) await this.removeSuccessor();
    await this.grow(sizeOf(batch));
    const buffers: Uint8Array[] = [];
    const appended: Appended[] = [];
    let offset = this.offset;
    let sequence = this.sequence;
    let bytes = this.bytes;
    for (const each of batch) {
      sequence += 1;
      const frame = { ...each, sequence, durableSequence: this.durableSequence };
      buffers.push(encodeFrameHeader(frame, this.id), ...piecesOf(each.payload));
      appended.push({ incarnation: this.incarnation, segment: this.segment, offset, sequence, bytesBefore: bytes });
      offset += each.sizeBytes;
      bytes += each.sizeBytes;
    }
    try {
      await this.open.writeAll(buffers, this.offset);
    } catch (error) {
      if (isFull(error) && (await this.takeBack())) throw error;
      throw this.fail(error);
    }
    // Check during the fsync that the segment is still linked. An error of the check does not show that the segment is
    // gone, so ignore it. The replica's next heartbeat checks again.
    const hasName = this.hasName().catch(() => true);
    try {
      await this.open.sync();
    } catch (error) {
      throw this.fail(error);
    }
    try {
      if (!(await hasName)) await this.rescue();
    } catch (error) {
      if (isFull(error) && (await this.takeBack())) throw error;
      throw this.fail(error);
    }
    this.offset = offset;
    this.sequence = sequence;
    this.bytes = bytes;
    this.durableSequence = sequence;
    for (const [at, each] of batch.entries()) each.done(appended[at] as Appended);
  }

  /**
   * Undoes the partial write of a batch after the volume ran out of space. Returns true if it is certain that no record
   * of the batch is in the journal, even after a power cut.
   */
  private async takeBack(): Promise<boolean> {
    try {
      const header = Buffer.alloc(FRAME_HEADER_BYTES, 1);
      await this.open.read(header, this.offset);
      if (header.every((byte) => byte === 0)) return true;
      await this.open.truncate(this.offset);
      this.allocatedBytes = this.offset;
      await this.open.sync();
      return true;
    } catch {
      return false;
    }
  }

  private async hasName(): Promise<boolean> {
    const stats = await this.volume.stat(this.volume.control(segmentName(this.incarnation, this.segment)));
    return stats?.inode === this.inode;
  }

  private async rescueIfNameless(): Promise<void> {
    if (!(await this.hasName())) await this.rescue();
  }

  private async rescue(): Promise<void> {
    const { open: nameless, incarnation, segment } = this;
    const copy = await rescueSegment(this.volume, { incarnation, segment }, nameless, this.allocatedBytes);
    if (!copy) return;
    this.handle = copy;
    await nameless[Symbol.asyncDispose]();
    this.inode = (await copy.stat()).inode;
    this.onRescue(segmentName(incarnation, segment));
  }

  private get open(): Handle {
    assert(this.handle, "a journal is written only before its close");
    return this.handle;
  }

  /**
   * Preallocates zeros until `sizeBytes` more fit. Throws the volume's error when it is full; no record is lost then.
   */
  private async grow(sizeBytes: number, stepBytes = this.zeros.length): Promise<void> {
    while (this.offset + sizeBytes > this.allocatedBytes) {
      await this.open.write(this.zeros.subarray(0, stepBytes), this.allocatedBytes);
      this.allocatedBytes += Math.min(stepBytes, this.zeros.length);
    }
  }

  /**
   * Goes on in a new segment with space for `sizeBytes`. If there is no space, it throws the volume's error and stays
   * in the old segment, whose reserve is still needed for aborts.
   */
  private async beginSegment(sizeBytes: number, stepBytes = this.zeros.length): Promise<void> {
    const segment = this.segment + 1;
    const name = this.volume.control(segmentName(this.incarnation, segment));
    await this.removeSuccessor();
    this.mayHaveSuccessor = true;
    const handle = await this.volume.create(name);
    const zeros = this.zeros.subarray(0, stepBytes);
    const discard = async (): Promise<void> => {
      await handle[Symbol.asyncDispose]();
      await this.removeSuccessor();
    };
    let allocatedBytes = 0;
    try {
      for (; allocatedBytes < sizeBytes; allocatedBytes += zeros.length) await handle.write(zeros, allocatedBytes);
    } catch (error) {
      await discard();
      throw error;
    }
    try {
      const { inode } = await handle.stat();
      await this.volume.syncDirectory(this.volume.control(journalDirectory(this.incarnation)));
      this.inode = inode;
    } catch (error) {
      if (error instanceof DurabilityError) throw this.fail(error);
      // No flush has failed: the directory could not be opened, for example.
      await discard();
      throw error;
    }
    try {
      await this.handle?.[Symbol.asyncDispose]();
    } catch (error) {
      throw this.fail(error);
    }
    this.handle = handle;
    this.segment = segment;
    this.mayHaveSuccessor = false;
    this.offset = 0;
    this.allocatedBytes = allocatedBytes;
  }

  /** Readers take a segment with a successor for complete. So it gets no record until a failed new segment is gone. */
  private async removeSuccessor(): Promise<void> {
    if (!this.mayHaveSuccessor) return;
    const name = this.volume.control(segmentName(this.incarnation, this.segment + 1));
    await succeeded(this.volume.unlink(name), ["ENOENT"]);
    this.mayHaveSuccessor = false;
  }

  private fail(cause: unknown): DurabilityError {
    const failure = cause instanceof DurabilityError ? cause : new DurabilityError(cause);
    if (!this.failure) {
      this.failure = failure;
      this.onFailure(failure);
    }
    return failure;
  }
}

const sizeOf = (batch: readonly Waiting[]): number => batch.reduce((sum, each) => sum + each.sizeBytes, 0);
