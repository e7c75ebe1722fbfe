import assert from "node:assert/strict";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import type { Volume } from "../../volume/volume.js";
import { FRAME_HEADER_BYTES, FrameType } from "./frame.js";
import type { Holes } from "./holes.js";
import type { Packed, PackedReceipt } from "./packed.js";
import { JOURNAL_START, journalDirectory, type Mark, type Position, segmentOf } from "./position.js";
import { JournalCorruptError, type JournalRange, JournalReader, type ReadMode, readFrameAt } from "./reader.js";
import { type Checkpoint, decodeAbort, decodeOperation } from "./record.js";

const FINAL_WINDOW_BYTES = 64 * 1024;

/** A record, and where reading goes on after it. */
export type Scanned =
  | { readonly type: "operation"; readonly sequence: number; readonly next: Mark; readonly record: OperationRecord }
  | { readonly type: "abort"; readonly sequence: number; readonly next: Mark; readonly operation: OperationId };

/** Reads journals in the order written, while compaction moves their marks and removes segments (H6). */
export class Scans {
  constructor(
    private readonly volume: Volume,
    readonly packed: Packed,
    private readonly holes: Holes,
    private readonly recordBytesMax: number,
    private readonly onDamage: (error: unknown) => void,
    /** Hears where each record that was read lies. */
    private readonly onRecord: (operation: OperationId, at: Position) => void,
  ) {}

  /** The incarnations that have a journal on the volume or in packs, oldest first. */
  async incarnations(): Promise<IncarnationId[]> {
    const names = await this.volume.list(this.volume.control("journal"));
    // This replica's journal is in it. A volume that lost its journals must not pass for a new one (I9).
    assert(names, "the directory of the journals is gone");
    await this.packed.refresh();
    return [...new Set([...names, ...this.packed.incarnations()])].sort() as IncarnationId[];
  }

  /**
   * Every record of one journal that is not packed, in the order written, after the checkpoint `from` if given. It goes on
   * behind damage, where the sequence jumps. After a final checkpoint it reads only a little: hardly anything follows there, and no
   * acknowledged change does.
   */
  scan(incarnation: IncarnationId, from?: Checkpoint): AsyncGenerator<Scanned> {
    const span = { from: from?.at ?? JOURNAL_START, ...(from?.isFinal ? { windowBytes: FINAL_WINDOW_BYTES } : {}) };
    return this.read(incarnation, from?.isFinal ? "following" : "strict", span);
  }

  /**
   * As `scan`, for every record after `sequence`; damage up to that record is passed over. Then come the receipts of
   * those that are packed, which may repeat some.
   */
  async *scanSince(incarnation: IncarnationId, sequence: number): AsyncGenerator<Scanned | PackedReceipt> {
    const names = (await this.volume.list(this.volume.control(journalDirectory(incarnation)))) ?? [];
    let segment = Math.max(1, ...names.flatMap((name) => segmentOf(name) ?? []));
    while (segment > this.firstSegmentOf(incarnation) && !(await this.beginsBy(incarnation, segment, sequence)))
      segment -= 1;
    let from: JournalRange["from"] = segment === 1 ? JOURNAL_START : { sequence: undefined, segment, offset: 0 };
    for await (const scanned of this.read(incarnation, "salvaging", { from })) {
      if (scanned.sequence > sequence + 1) break;
      from = scanned.next;
      if (scanned.sequence <= sequence) continue;
      // Strict reading begins behind the first wanted record: the one before it may be damaged.
      yield scanned;
      break;
    }
    yield* this.read(incarnation, "strict", { from });
    yield* this.packed.since(incarnation, sequence);
  }

  /**
   * Whether the first record of a segment is not after `sequence`. False for a damaged one: then reading begins a
   * segment earlier, and meets the damage.
   */
  private async beginsBy(incarnation: IncarnationId, segment: number, sequence: number): Promise<boolean> {
    const at = { incarnation, segment, offset: 0 };
    const first = await readFrameAt(this.volume, at, this.recordBytesMax).catch(async (error: unknown) => {
      if (error instanceof JournalCorruptError) return undefined;
      await this.packed.refresh();
      if (segment < this.firstSegmentOf(incarnation)) return undefined;
      throw error;
    });
    return first !== undefined && first.sequence <= sequence;
  }

  /** The segments before this one may be gone. */
  firstSegmentOf(incarnation: IncarnationId): number {
    const mark = this.packed.markOf(incarnation);
    return mark?.isFinal ? Number.POSITIVE_INFINITY : (mark?.at.segment ?? 1);
  }

  async hasMoved(incarnation: IncarnationId, mark: Checkpoint | undefined): Promise<boolean> {
    await this.packed.refresh();
    const now = this.packed.markOf(incarnation);
    return now?.at.sequence !== mark?.at.sequence || now?.isFinal !== mark?.isFinal;
  }

  private async *read(incarnation: IncarnationId, reading: ReadMode, span: JournalRange): AsyncGenerator<Scanned> {
    for (let from = span.from ?? JOURNAL_START; ; ) {
      const mark = this.packed.markOf(incarnation);
      if (mark?.isFinal) return;
      if (mark && (mark.at.segment - from.segment || mark.at.offset - from.offset) > 0) from = mark.at;
      try {
        for await (const scanned of this.readSegments(incarnation, reading, { ...span, from })) {
          from = scanned.next;
          yield scanned;
        }
        const isBroken = reading === "strict" && (await this.holes.lacksSegment(incarnation, from.segment));
        if (isBroken) throw new JournalCorruptError({ incarnation, ...from }, "a segment after this place is missing");
        if (!(await this.hasMoved(incarnation, mark))) return;
      } catch (error) {
        const isHole = error instanceof JournalCorruptError;
        const behind = isHole && reading === "strict" ? await this.holes.behind(incarnation, from) : undefined;
        if (await this.hasMoved(incarnation, mark)) continue;
        // A sound frame where the reading failed is one that this version does not understand.
        const isStuck =
          behind?.segment === from.segment && behind.offset === from.offset && behind.sequence === from.sequence;
        if (!isHole || isStuck) throw error;
        if (reading === "strict") this.onDamage(error);
        if (!behind) return;
        from = behind;
      }
    }
  }

  private async *readSegments(
    incarnation: IncarnationId,
    reading: ReadMode,
    span: JournalRange,
  ): AsyncGenerator<Scanned> {
    const reader = new JournalReader(this.volume, incarnation, this.recordBytesMax, reading, span);
    for await (const frames of reader.readOn()) {
      for (const { type, sequence, payload, at } of frames) {
        const next = { sequence, segment: at.segment, offset: at.offset + FRAME_HEADER_BYTES + payload.length };
        if (type === FrameType.operation) {
          const record = decodeOperation(payload);
          this.onRecord(record.operation, at);
          yield { type: "operation", sequence, next, record };
        } else if (type === FrameType.abort) {
          yield { type: "abort", sequence, next, operation: decodeAbort(payload) };
        } else if (type !== FrameType.end)
          throw new JournalCorruptError(at, `record of type ${type}, which this version does not know`);
      }
    }
  }
}
