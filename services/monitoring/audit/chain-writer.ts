import { SingleFlight } from "../../model/async/serial.js";
import { incarnationBytes } from "../../model/operation.js";
import { encodeFrameHeader, FRAME_HEADER_BYTES, FrameType } from "../../storage/journal/frame.js";
import { mayUseReserve, orFromReserve, unlessFull } from "../../volume/reserve/reserve-use.js";
import { type Handle, succeeded, type Volume } from "../../volume/volume.js";
import { type Body, encodeEntry, entryHashOf, toAnchor } from "./entry.js";
import { AUDIT_DIRECTORY, chainDirectory, incarnationOfChain, segmentLeaf } from "./segment.js";

export interface RetentionLimits {
  readonly auditKeepMs: number;
  readonly auditBytesMax: number;
}

/** The size at which a new segment (a file of audit entries) is started. Readers hold a whole segment in memory. */
const SEGMENT_BYTES_MAX = 4 * 1024 * 1024;
const SEGMENT_MS_MAX = 24 * 3_600_000;
/**
 * A segment may take at most this fraction of `auditBytesMax`, and span this fraction of `auditKeepMs`. Retention
 * removes only whole segments, so they must be small compared with its limits.
 */
const SEGMENT_PART = 1 / 16;

/** Entries that follow each other in one segment, and are not durable yet. */
interface Batch {
  readonly leaf: string;
  readonly offset: number;
  readonly payloads: Buffer[];
  readonly timesMs: number[];
  /**
   * Set once a write has begun; no entry is added afterwards. A retry must write the same bytes, because readers may
   * have seen those of the failed write.
   */
  isClosed: boolean;
}

/**
 * The only writer of one hash chain of the audit trail. `append` adds an entry in memory, and `flush` writes and fsyncs
 * it. After `append`, an entry's payload and sequence number never change, even if its write fails. A failed write may
 * have put the entry into the file, where a reader may have seen it.
 */
export class ChainWriter implements AsyncDisposable {
  sequence = 0;
  durableSequence = 0;
  pendingBytes = 0;
  private sha256: string;
  private readonly batches: Batch[] = [];
  private segment = { leaf: "", sizeBytes: 0, untilMs: Number.NEGATIVE_INFINITY, lastMs: 0 };
  private file: { readonly leaf: string; readonly handle: Handle } | undefined;
  private readonly writing = new SingleFlight();

  constructor(
    private readonly volume: Volume,
    readonly chain: string,
    private readonly limits: RetentionLimits,
    private readonly directory = chainDirectory(chain),
  ) {
    this.sha256 = chain;
  }

  /** The anchor of the last entry: a string with the chain's name, and the entry's sequence number and hash. */
  get anchor(): string {
    return toAnchor(this.chain, this.sequence, this.sha256);
  }

  append(body: Body, timeMs = Date.now()): void {
    const payload = encodeEntry(body, timeMs, this.sha256);
    this.sha256 = entryHashOf(payload);
    this.sequence += 1;
    const batch = this.batchFor(timeMs);
    batch.payloads.push(payload);
    batch.timesMs.push(timeMs);
    this.segment.sizeBytes += FRAME_HEADER_BYTES + payload.length;
    this.segment.lastMs = timeMs;
    this.pendingBytes += payload.length;
  }

  private batchFor(timeMs: number): Batch {
    const { auditBytesMax, auditKeepMs } = this.limits;
    const isFull = this.segment.sizeBytes >= Math.min(SEGMENT_BYTES_MAX, auditBytesMax * SEGMENT_PART);
    if (isFull || timeMs >= this.segment.untilMs || timeMs < this.segment.lastMs) {
      const untilMs = timeMs + Math.min(SEGMENT_MS_MAX, auditKeepMs * SEGMENT_PART);
      this.segment = { leaf: segmentLeaf(this.sequence, timeMs), sizeBytes: 0, untilMs, lastMs: timeMs };
    }
    const { leaf, sizeBytes } = this.segment;
    const last = this.batches.at(-1);
    if (last?.leaf === leaf && !last.isClosed) return last;
    const batch = { leaf, offset: sizeBytes, payloads: [], timesMs: [], isClosed: false };
    this.batches.push(batch);
    return batch;
  }

  /**
   * Resolves when all entries so far are durable. After a failure they stay buffered for the next call.
   *
   * The service preallocates some disk space for use on a full volume. A flush may use this reserve in two cases. The
   * first is `isFreeing`: the entry is that of an RPC that frees space. The second is the chain's first entry. Until
   * that is durable, the replica refuses all changes, including the deletes that would free space.
   */
  async flush(isFreeing = false): Promise<void> {
    for (const { sequence } = this; this.durableSequence < sequence; ) {
      const isOwn = !this.writing.underWay;
      const maySpend = isFreeing || this.durableSequence === 0;
      const written = this.writing.run(() => (maySpend ? orFromReserve(() => this.writeAnywhere()) : this.writeNext()));
      await (isOwn || !isFreeing ? written : written.catch(unlessFull));
    }
  }

  private writeNext(): Promise<void> {
    return this.write(this.batches[0] as Batch);
  }

  /**
   * Writes the next batch, even on a full volume. Only new files can use the reserved space, so entries that do not fit
   * into the open segment move to a new one.
   */
  private async writeAnywhere(): Promise<void> {
    const batch = this.batches[0] as Batch;
    if (mayUseReserve() && this.file?.leaf === batch.leaf) await this.endSegment(batch, this.file.handle);
    await this.writeNext();
  }

  /**
   * Truncates the segment after the last complete entry of a failed write, and moves the rest to a new segment.
   * Complete entries stay, since readers may have seen them.
   */
  private async endSegment(batch: Batch, handle: Handle): Promise<void> {
    const { sizeBytes } = await handle.stat();
    let count = 0;
    let end = batch.offset;
    for (const { length } of batch.payloads) {
      if (end + FRAME_HEADER_BYTES + length > sizeBytes) break;
      [count, end] = [count + 1, end + FRAME_HEADER_BYTES + length];
    }
    const timeMs = batch.timesMs[count];
    if (timeMs === undefined) return;
    await handle.truncate(end);
    await handle.sync();
    const old = batch.leaf;
    const leaf = segmentLeaf(this.durableSequence + count + 1, timeMs);
    const rest = {
      ...batch,
      offset: end,
      payloads: batch.payloads.splice(count),
      timesMs: batch.timesMs.splice(count),
    };
    const moved = [rest, ...this.batches.splice(1)].map((each) =>
      each.leaf === old ? { ...each, leaf, offset: each.offset - end } : each,
    );
    this.batches.splice(count > 0 ? 1 : 0, 1, ...moved);
    if (this.segment.leaf === old) this.segment = { ...this.segment, leaf, sizeBytes: this.segment.sizeBytes - end };
    if (count > 0) await this.writeNext();
    await this[Symbol.asyncDispose]();
  }

  /**
   * Appends the entry that ends the chain. The earlier entries are flushed first. Each entry's header says how many
   * entries were durable when it was written, so the last header then covers all earlier entries. If one of them is
   * unreadable later, a reader knows that this is corruption and not a torn write.
   */
  async end(): Promise<void> {
    await this.flush();
    this.append({ kind: "end" });
    await this.flush();
  }

  private async write(batch: Batch): Promise<void> {
    batch.isClosed = true;
    const { durableSequence } = this;
    const id = incarnationBytes(incarnationOfChain(this.chain));
    const frames = batch.payloads.flatMap((payload, at) => [
      encodeFrameHeader({ type: FrameType.audit, sequence: durableSequence + at + 1, durableSequence, payload }, id),
      payload,
    ]);
    const handle = this.file?.leaf === batch.leaf ? this.file.handle : await this.create(batch.leaf);
    await handle.writeAll([Buffer.concat(frames)], batch.offset);
    await handle.sync();
    this.batches.shift();
    this.durableSequence += batch.payloads.length;
    for (const { length } of batch.payloads) this.pendingBytes -= length;
  }

  private async create(leaf: string): Promise<Handle> {
    const { volume, directory } = this;
    await this[Symbol.asyncDispose]();
    for (const each of [AUDIT_DIRECTORY, directory])
      await succeeded(volume.makeDirectory(volume.control(each)), ["EEXIST"]);
    const name = volume.control(`${directory}/${leaf}`);
    // Ignore EEXIST: an earlier attempt may have created the file, and then failed in one of the steps below.
    await succeeded(volume.createWith(name, "", false), ["EEXIST"]);
    for (const each of [directory, AUDIT_DIRECTORY, "."]) await volume.syncDirectory(volume.control(each));
    this.file = { leaf, handle: await volume.openWrite(name) };
    return this.file.handle;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { file } = this;
    this.file = undefined;
    await file?.handle[Symbol.asyncDispose]();
  }
}
