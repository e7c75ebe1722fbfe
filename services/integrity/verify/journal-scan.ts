import { type IncarnationId, incarnationBytes, isIncarnationId } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import { decodeFrame, FRAME_HEADER_BYTES, type Frame, FrameType, frameBytesAt } from "../../storage/journal/frame.js";
import { JOURNAL_START, journalDirectory, type Mark, segmentName, segmentOf } from "../../storage/journal/position.js";
import { decodeAbort } from "../../storage/journal/record.js";
import { decodeOperation } from "../../storage/journal/record-decoder.js";
import type { Scanned } from "../../storage/journal/scans.js";
import { checkpointName } from "../../storage/protocol/names.js";
import { untilFresh } from "../../volume/network/stale-names.js";
import { type Handle, unless, type Volume } from "../../volume/volume.js";
import type { VerifyScope } from "./scope.js";

/** Compaction removes segments at any time. Any other error says nothing about their records. */
const GONE = ["ENOENT", "ENOTDIR"];
const WINDOW_BYTES = 256 * 1024;
/**
 * The offset of the writer's id in a journal frame. That id names an incarnation, one run of a replica. After damage,
 * the scan searches for the id to find the next frame.
 */
export const ID_AT = 24;

/** A range of records that were durable but are unreadable: from `sequence + 1` to `last`. */
export interface Hole extends Mark {
  readonly last: number;
}

/**
 * The incarnations that have a journal or a checkpoint. A checkpoint without a journal may mean that the journal is
 * lost.
 */
export async function journalsOf(volume: Volume): Promise<IncarnationId[]> {
  const lists = await Promise.all(["journal", "checkpoints"].map((name) => volume.list(volume.control(name))));
  return [...new Set(lists.flatMap((names) => names ?? []))].filter(isIncarnationId).sort();
}

/**
 * What a scan needs. `incarnation` and `writer` describe the running replica's own journal, so an offline repair omits
 * them.
 */
export type ScanContext = Pick<VerifyScope, "zeroFilled" | "recordBytesMax" | "manifest" | "read"> &
  Partial<Pick<VerifyScope, "incarnation" | "writer">>;

/** One pass over the uncompacted part of a journal. It resynchronizes after any damage, and records the gaps. */
export class JournalScan {
  private readonly id: Buffer;
  private readonly gaps: Hole[] = [];
  private durableSequence = 0;

  constructor(
    private readonly scope: ScanContext,
    private readonly incarnation: IncarnationId,
  ) {
    this.id = incarnationBytes(incarnation);
  }

  /**
   * The ranges of lost records. Valid once `records` has ended. Gaps after the last record known to be durable are
   * omitted, because they are a torn tail rather than damage.
   */
  get holes(): Hole[] {
    const checkpointed = this.gaps.filter(({ sequence }) => sequence < this.durableSequence);
    return checkpointed.map((gap) => ({ ...gap, last: Math.min(gap.last, this.durableSequence) }));
  }

  async *records(): AsyncGenerator<{ sequence: number; record: OperationRecord }> {
    for await (const scanned of this.all()) if (scanned.type === "operation") yield scanned;
  }

  /** Like `records`, but also yields the abort records. */
  async *all(): AsyncGenerator<Scanned> {
    const { scope, incarnation } = this;
    const volume = scope.zeroFilled;
    const packed = (await scope.manifest()).journals[incarnation];
    if (packed?.isOver) return;
    this.durableSequence =
      (incarnation === scope.incarnation?.id ? scope.writer?.end.sequence : undefined) ??
      (await untilFresh(() => this.checkpointed()));
    const from = packed?.at ?? JOURNAL_START;
    const names = (await volume.list(volume.control(journalDirectory(incarnation)))) ?? [];
    const segments = names.flatMap((name) => segmentOf(name) ?? []).filter((segment) => segment >= from.segment);
    let at = from;
    for (const segment of segments.sort((left, right) => left - right)) {
      await using handle = await unless(GONE, volume.openFollowed(volume.control(segmentName(incarnation, segment))));
      if (!handle) continue;
      for await (const { frame, end } of this.frames(handle, segment === from.segment ? from.offset : 0)) {
        const { sequence } = frame;
        if (sequence <= at.sequence) continue;
        if (sequence > at.sequence + 1) this.gaps.push({ ...at, last: sequence - 1 });
        this.durableSequence = Math.max(this.durableSequence, frame.durableSequence);
        at = { sequence, segment, offset: end };
        if (frame.type === FrameType.abort)
          yield { type: "abort", sequence, next: at, operation: decodeAbort(frame.payload) };
        if (frame.type === FrameType.operation)
          yield { type: "operation", sequence, next: at, record: decodeOperation(Buffer.from(frame.payload)) };
      }
    }
    this.gaps.push({ ...at, last: Number.POSITIVE_INFINITY });
  }

  /**
   * The last sequence number that the journal's checkpoint declares durable. `Checkpoints.read` is not used, because it
   * discards the checkpoint of a truncated journal, and so would hide the truncation.
   */
  private async checkpointed(): Promise<number> {
    const volume = this.scope.zeroFilled;
    await using handle = await unless(GONE, volume.openRead(volume.control(checkpointName(this.incarnation))));
    if (handle) for await (const { frame } of this.frames(handle, 0)) return frame.sequence;
    return 0;
  }

  /** Yields the valid frames of a file, and skips any damage between them. */
  private async *frames(handle: Handle, from: number): AsyncGenerator<{ frame: Frame; end: number }> {
    const sizeBytes = (await unless(GONE, handle.stat()))?.sizeBytes ?? 0;
    for (let offset = from, wanted = WINDOW_BYTES; offset + FRAME_HEADER_BYTES <= sizeBytes; ) {
      const bytes = Buffer.alloc(Math.min(wanted, sizeBytes - offset));
      await unless(GONE, handle.read(bytes, offset));
      let at = 0;
      for (wanted = WINDOW_BYTES; at + FRAME_HEADER_BYTES <= bytes.length; ) {
        const frame = decodeFrame(bytes, at, this.id, this.scope.recordBytesMax);
        if (typeof frame === "object") {
          at += frameBytesAt(bytes, at);
          yield { frame, end: offset + at };
        } else if (frame === "short" && offset + at + frameBytesAt(bytes, at) <= sizeBytes) {
          wanted = Math.max(wanted, frameBytesAt(bytes, at));
          break;
        } else {
          const next = bytes.indexOf(this.id, at + ID_AT + 1);
          at = next === -1 ? bytes.length - FRAME_HEADER_BYTES + 1 : next - ID_AT;
        }
      }
      offset += at;
      await this.scope.read(at);
    }
  }
}
