import { Serial } from "../../model/async/serial.js";
import { type IncarnationId, type OperationId, partsOf } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { FrameType } from "./frame.js";
import { JOURNAL_START, journalDirectory, segmentOf } from "./position.js";
import { JournalCorruptError, JournalReader, type LocatedFrame } from "./reader.js";
import { decodeOperation } from "./record-decoder.js";
import { type RecordLocation, Table } from "./table.js";

/** The most that the volume's thread reads in one call. */
const NEXT_BYTES = 64 * 1024;
/** Field 1 of OperationRecord, with a length. */
const OPERATION_ID_TAG = 0x0a;

/**
 * Finds records in the journal of another incarnation (one run of a replica process). Most lookups are for recent
 * records, so this class reads the newest segment file first and then tails the journal. It reads older segments,
 * newest first, only until the wanted record is found.
 */
export class Followed {
  private readonly table = new Table();
  private reader: JournalReader | undefined;
  /** A second reader, which skips damaged records. It is created when `reader` first stops at a damaged record. */
  private salvager: JournalReader | undefined;
  /** The lowest segment whose records are in the table; 0 before the first search. */
  private first = 0;
  private followedFrom = 0;
  /** Serializes the searches, because they share the readers. */
  private readonly searches = new Serial();

  constructor(
    private readonly volume: Volume,
    private readonly incarnation: IncarnationId,
    private readonly recordBytesMax: number,
    /** The first segment to search. Compaction has moved the records of earlier segments into packs. */
    readonly lowest = 1,
  ) {}

  /** Remembers where another reader has found the record of operation `sequence`. */
  note(sequence: number, position: RecordLocation): void {
    this.table.set(sequence, position);
  }

  /** As `find`, but from memory only, without reading the journal. */
  get(sequence: number): RecordLocation | undefined {
    return this.table.get(sequence);
  }

  /** Where the record of operation `sequence` is; undefined when the journal holds none so far. */
  find(sequence: number): Promise<RecordLocation | undefined> {
    const known = this.table.get(sequence);
    return known ? Promise.resolve(known) : this.searches.run(() => this.search(sequence));
  }

  private async search(sequence: number): Promise<RecordLocation | undefined> {
    // Where replicas share paths, the record is mostly among the next few. To find the journal's end instead means to
    // search megabytes of preallocated zeros.
    if (this.reader && !this.table.get(sequence)) this.noteAll(await this.reader.readNext(NEXT_BYTES));
    if (this.table.get(sequence)) return this.table.get(sequence);
    await this.readOn();
    while (!this.table.get(sequence) && this.first > this.lowest) {
      // The mode "salvaging" skips damaged records, so that they do not hide the valid records of the segment.
      await this.fill(this.readerOf(this.first - 1, "salvaging", true));
      this.first -= 1;
    }
    return this.table.get(sequence);
  }

  /** Reads what was appended since the last call. */
  private async readOn(): Promise<void> {
    if (!this.reader) {
      const names = (await this.volume.list(this.volume.control(journalDirectory(this.incarnation)))) ?? [];
      this.followedFrom = Math.max(this.lowest, ...names.flatMap((name) => segmentOf(name) ?? []));
      this.first = this.followedFrom;
      this.reader = this.readerOf(this.first, "following", false);
    }
    // `reader` can meet damage in two ways. Within a segment, it stops and sets `isBlocked`. At the end of a segment,
    // the damage looks like the normal end, and `reader` throws when the next segment skips sequence numbers (`isGap`).
    // In both cases `salvager` reads the records after the damage.
    const isGap = await this.fill(this.reader).then(() => false, isCorrupt);
    if (!isGap && !this.reader.isBlocked) return;
    this.salvager ??= this.readerOf(this.followedFrom, "salvaging", false);
    await this.fill(this.salvager);
  }

  private readerOf(segment: number, reading: "following" | "salvaging", isOneSegment: boolean): JournalReader {
    const from = segment === 1 ? JOURNAL_START : { sequence: undefined, segment, offset: 0 };
    return new JournalReader(this.volume, this.incarnation, this.recordBytesMax, reading, { from, isOneSegment });
  }

  private async fill(reader: JournalReader): Promise<void> {
    for await (const frames of reader.readOn()) this.noteAll(frames);
  }

  private noteAll(frames: readonly LocatedFrame[]): void {
    for (const { type, payload, at } of frames)
      if (type === FrameType.operation) this.table.set(partsOf(operationIn(payload)).sequence, at);
  }
}

/** Decodes only the id of a record. Writers put it first: a byte for its tag, and one for its length. */
function operationIn(payload: Uint8Array): OperationId {
  const [tag, length = 0x80] = payload;
  if (tag !== OPERATION_ID_TAG || length >= 0x80) return decodeOperation(payload).operation;
  return String.fromCharCode(...payload.subarray(2, 2 + length)) as OperationId;
}

function isCorrupt(error: unknown): true {
  if (!(error instanceof JournalCorruptError)) throw error;
  return true;
}
