import assert from "node:assert/strict";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import type { Volume } from "../../volume/volume.js";
import { FRAME_HEADER_BYTES, FrameType } from "./frame.js";
import type { Holes } from "./holes.js";
import type { Packed, PackedReceipt } from "./packed.js";
import { JOURNAL_START, journalDirectory, type Mark, type Position, segmentOf } from "./position.js";
import { JournalCorruptError, type JournalRange, JournalReader, type ReadMode, readFrameAt } from "./reader.js";
import { type Checkpoint, decodeAbort } from "./record.js";
import { decodeOperation } from "./record-decoder.js";

const FINAL_WINDOW_BYTES = 64 * 1024;

/** A record that a scan has read. `next` is the journal position just after it. */
export type Scanned =
  | { readonly type: "operation"; readonly sequence: number; readonly next: Mark; readonly record: OperationRecord }
  | { readonly type: "abort"; readonly sequence: number; readonly next: Mark; readonly operation: OperationId };

/**
 * Scans journals in write order. Tolerates concurrent compaction, which advances a journal's mark (the position up to
 * which it is packed) and removes the segments before it (H6).
 */
export class Scans {
  constructor(
    private readonly volume: Volume,
    readonly packed: Packed,
    private readonly holes: Holes,
    private readonly recordBytesMax: number,
    private readonly onDamage: (error: unknown) => void,
    /** Called with the position of each operation record that is read. */
    private readonly onRecord: (operation: OperationId, at: Position) => void,
  ) {}

  /** The incarnations that have a journal on the volume or in packs, oldest first. */
  async incarnations(): Promise<IncarnationId[]> {
    const names = await this.volume.list(this.volume.control("journal"));
    // The directory holds this replica's own journal, so it must exist. A volume that lost its journals must not be
    // mistaken for a new one (I9).
    assert(names, "the directory of the journals is gone");
    await this.packed.refresh();
    return [...new Set([...names, ...this.packed.incarnations()])].sort() as IncarnationId[];
  }

  /**
   * Yields the records of one journal that are not yet packed, in write order, starting after the checkpoint `from` if
   * given. Damaged records are skipped, which leaves a gap in the sequence numbers. A final checkpoint means that the
   * journal's writer has ended. Usually no record follows it, so a scan from there uses a small read buffer.
   */
  scan(incarnation: IncarnationId, from?: Checkpoint): AsyncGenerator<Scanned> {
    const span = { from: from?.at ?? JOURNAL_START, ...(from?.isFinal ? { windowBytes: FINAL_WINDOW_BYTES } : {}) };
    return this.read(incarnation, from?.isFinal ? "following" : "strict", span);
  }

  /**
   * As `scan`, for every record after `sequence`; earlier damage is ignored. Then yields the receipts (records without
   * contents) of packed operations after `sequence`, which may duplicate records already yielded.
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
      // Switch to the "strict" mode, which reports damage, only after the first wanted record. Damage before that
      // record does not concern the caller.
      yield scanned;
      break;
    }
    yield* this.read(incarnation, "strict", { from });
    yield* this.packed.since(incarnation, sequence);
  }

  /**
   * Whether the first record of a segment has a sequence of at most `sequence`. False if that record is damaged, so
   * that the caller starts one segment earlier and detects the damage while reading on.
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

  /** The first segment that is not completely packed. Compaction may have removed all earlier segments. */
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
        // `behind` is the next valid frame. If that is the frame that has just failed, it is intact, but this version
        // cannot interpret it. Resuming there would loop forever, so throw.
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
