import { incarnationBytes } from "../../model/operation.js";
import { SingleFlight } from "../../model/serial.js";
import { encodeHeader, FRAME_HEADER_BYTES, FrameType } from "../../storage/journal/frame.js";
import { isSpending, orFromReserve, unlessFull } from "../../volume/spending.js";
import { type Handle, succeeded, type Volume } from "../../volume/volume.js";
import { type Body, encodeEntry, hashOf, toAnchor } from "./entry.js";
import { AUDIT_DIRECTORY, chainDirectory, incarnationOfChain, segmentLeaf } from "./segment.js";

export interface RetentionLimits {
  readonly auditKeepMs: number;
  readonly auditBytesMax: number;
}

/** Readers hold whole segments in memory. */
const SEGMENT_BYTES_MAX = 4 * 1024 * 1024;
const SEGMENT_MS_MAX = 24 * 3_600_000;
/** Retention removes whole segments, so one is at most this part of what is kept. */
const SEGMENT_PART = 1 / 16;

/** Entries that follow each other in one segment, and are not durable yet. */
interface Group {
  readonly leaf: string;
  readonly offset: number;
  readonly payloads: Buffer[];
  readonly timesMs: number[];
  /** Set once a write has begun. A failed write is repeated with the same bytes, which readers may have seen. */
  isClosed: boolean;
}

/** The only writer of a chain. `append` links an entry in memory, and `flush` makes it durable. */
export class ChainWriter implements AsyncDisposable {
  sequence = 0;
  durableSequence = 0;
  pendingBytes = 0;
  private sha256: string;
  private readonly groups: Group[] = [];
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

  /** The anchor of the last entry. */
  get anchor(): string {
    return toAnchor(this.chain, this.sequence, this.sha256);
  }

  append(body: Body, timeMs = Date.now()): void {
    const payload = encodeEntry(body, timeMs, this.sha256);
    this.sha256 = hashOf(payload);
    this.sequence += 1;
    const group = this.groupFor(timeMs);
    group.payloads.push(payload);
    group.timesMs.push(timeMs);
    this.segment.sizeBytes += FRAME_HEADER_BYTES + payload.length;
    this.segment.lastMs = timeMs;
    this.pendingBytes += payload.length;
  }

  private groupFor(timeMs: number): Group {
    const { auditBytesMax, auditKeepMs } = this.limits;
    const isFull = this.segment.sizeBytes >= Math.min(SEGMENT_BYTES_MAX, auditBytesMax * SEGMENT_PART);
    if (isFull || timeMs >= this.segment.untilMs || timeMs < this.segment.lastMs) {
      const untilMs = timeMs + Math.min(SEGMENT_MS_MAX, auditKeepMs * SEGMENT_PART);
      this.segment = { leaf: segmentLeaf(this.sequence, timeMs), sizeBytes: 0, untilMs, lastMs: timeMs };
    }
    const { leaf, sizeBytes } = this.segment;
    const last = this.groups.at(-1);
    if (last?.leaf === leaf && !last.isClosed) return last;
    const group = { leaf, offset: sizeBytes, payloads: [], timesMs: [], isClosed: false };
    this.groups.push(group);
    return group;
  }

  /**
   * Resolves when all entries so far are durable. After a failure they stay in memory for the next call. The reserve of
   * a full volume is used for a call that `isFreeing`, and for the first entry, without which not even a delete begins.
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
    return this.write(this.groups[0] as Group);
  }

  /** The reserve stands only behind a new file, so what does not fit into the open segment goes into the next one. */
  private async writeAnywhere(): Promise<void> {
    const group = this.groups[0] as Group;
    if (isSpending() && this.file?.leaf === group.leaf) await this.endSegment(group, this.file.handle);
    await this.writeNext();
  }

  /** Ends the segment behind the last entry of `group` that a failed write has left whole. Readers may have seen those. */
  private async endSegment(group: Group, handle: Handle): Promise<void> {
    const { sizeBytes } = await handle.stat();
    let [count, end] = [0, group.offset];
    for (const { length } of group.payloads) {
      if (end + FRAME_HEADER_BYTES + length > sizeBytes) break;
      [count, end] = [count + 1, end + FRAME_HEADER_BYTES + length];
    }
    const timeMs = group.timesMs[count];
    if (timeMs === undefined) return;
    await handle.truncate(end);
    await handle.sync();
    const [old, leaf] = [group.leaf, segmentLeaf(this.durableSequence + count + 1, timeMs)];
    const rest = {
      ...group,
      offset: end,
      payloads: group.payloads.splice(count),
      timesMs: group.timesMs.splice(count),
    };
    const moved = [rest, ...this.groups.splice(1)].map((each) =>
      each.leaf === old ? { ...each, leaf, offset: each.offset - end } : each,
    );
    this.groups.splice(count > 0 ? 1 : 0, 1, ...moved);
    if (this.segment.leaf === old) this.segment = { ...this.segment, leaf, sizeBytes: this.segment.sizeBytes - end };
    if (count > 0) await this.writeNext();
    await this[Symbol.asyncDispose]();
  }

  /** Appends the last entry. It has a write of its own, so that its frame says that all others were durable. */
  async end(): Promise<void> {
    await this.flush();
    this.append({ kind: "end" });
    await this.flush();
  }

  private async write(group: Group): Promise<void> {
    group.isClosed = true;
    const { durableSequence } = this;
    const id = incarnationBytes(incarnationOfChain(this.chain));
    const frames = group.payloads.flatMap((payload, at) => [
      encodeHeader({ type: FrameType.audit, sequence: durableSequence + at + 1, durableSequence, payload }, id),
      payload,
    ]);
    const handle = this.file?.leaf === group.leaf ? this.file.handle : await this.create(group.leaf);
    await handle.writeAll([Buffer.concat(frames)], group.offset);
    await handle.sync();
    this.groups.shift();
    this.durableSequence += group.payloads.length;
    for (const { length } of group.payloads) this.pendingBytes -= length;
  }

  private async create(leaf: string): Promise<Handle> {
    const { volume, directory } = this;
    await this[Symbol.asyncDispose]();
    for (const each of [AUDIT_DIRECTORY, directory])
      await succeeded(volume.makeDirectory(volume.control(each)), ["EEXIST"]);
    const name = volume.control(`${directory}/${leaf}`);
    // The file exists when an earlier attempt failed further down.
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
