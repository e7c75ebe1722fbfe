import { eachOf } from "../../../model/async/each.js";
import { yieldIfDue } from "../../../model/async/event-loop.js";
import { coalesced } from "../../../model/async/serial.js";
import type { IncarnationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { OperationRecord } from "../../../model/record.js";
import type { Checkpoints } from "../../../storage/checkpoint/checkpoints.js";
import { FrameType } from "../../../storage/journal/frame.js";
import type { Journals } from "../../../storage/journal/journals.js";
import { JOURNAL_START, type Mark } from "../../../storage/journal/position.js";
import { JournalCorruptError, JournalReader } from "../../../storage/journal/reader.js";
import { decodeOperation } from "../../../storage/journal/record-decoder.js";
import type { Volume } from "../../../volume/volume.js";

/** Most polls find few records or none, so they use a small buffer. */
const WINDOW_BYTES = 64 * 1024;
/** How often a journal's checkpoint is read. An outdated one only costs work. */
const CHECKPOINT_READ_MS = 1_000;
const PARALLEL = 16;

export interface ChangeListener {
  /** A record would make this revision. Its operation may have committed, may commit later, or may never commit. */
  hear(path: FilePath, revision: number): void;
  /** Some records could not be read. */
  miss(): void;
}

interface Tail {
  reader: JournalReader;
  /** The sequence of the last record that was read. */
  sequence: number;
  /** The sequence of a checkpoint: all operations up to it are resolved. */
  resolved: number;
  checkedMs: number;
  isFinal: boolean;
  /** For each path with a record after `resolved`: the last such record, and the highest revision. */
  readonly paths: Map<FilePath, { readonly sequence: number; readonly revision: number }>;
}

/**
 * Tails the journals of all replicas on demand, for all consistent reads of this replica together. It keeps the paths of
 * the records after each journal's checkpoint, so `checkpointBytes` bounds its memory.
 */
export class RecentChanges {
  private readonly tails = new Map<IncarnationId, Tail>();
  private readonly listeners = new Set<ChangeListener>();
  /** Resolves when the listeners have heard each record that was written before the call. It reloads the manifest. */
  readonly poll = coalesced(() => this.readAll());

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly checkpoints: Checkpoints,
    private readonly recordBytesMax: number,
  ) {}

  /** Tells `listener` of the records that may be unresolved now, and of all that later polls find. */
  async listen(listener: ChangeListener): Promise<Disposable> {
    await this.poll();
    for (const { paths } of this.tails.values())
      for (const [path, { revision }] of paths) listener.hear(path, revision);
    this.listeners.add(listener);
    return { [Symbol.dispose]: () => void this.listeners.delete(listener) };
  }

  /** Yields the paths of the records after the given sequence of each journal, in batches. */
  async *after(sequences: ReadonlyMap<string, number>): AsyncGenerator<FilePath[]> {
    await this.poll();
    for (const [incarnation, { resolved, paths }] of this.tails) {
      const from = sequences.get(incarnation) ?? 0;
      if (from >= resolved) yield [...paths].flatMap(([path, { sequence }]) => (sequence > from ? path : []));
      else
        for await (const scanned of this.journals.scanSince(incarnation, from))
          if (scanned.type !== "abort") yield scanned.record.changes.map(({ path }) => path);
    }
  }

  private async readAll(): Promise<void> {
    const { packed } = this.journals;
    const all = new Set(await this.journals.incarnations());
    for (const incarnation of this.tails.keys()) if (!all.has(incarnation)) this.tails.delete(incarnation);
    // A segment that compaction has removed reads as empty. So the end of a journal counts only if the manifest shows
    // afterwards that no later record is packed (H6).
    const isOvertaken = (incarnation: IncarnationId): boolean => {
      const tail = this.tailOf(incarnation);
      return !tail.isFinal && (packed.markOf(incarnation)?.at.sequence ?? 0) > tail.sequence;
    };
    for (let due = [...all]; due.length > 0; due = due.filter(isOvertaken)) {
      await eachOf(due, PARALLEL, (incarnation) => this.read(incarnation, this.tailOf(incarnation)));
      await packed.refresh();
    }
  }

  private tailOf(incarnation: IncarnationId): Tail {
    let tail = this.tails.get(incarnation);
    if (!tail) {
      const start = this.at(incarnation, JOURNAL_START);
      tail = { ...start, resolved: 0, checkedMs: -Infinity, isFinal: false, paths: new Map() };
      this.tails.set(incarnation, tail);
    }
    return tail;
  }

  private at(incarnation: IncarnationId, from: Mark): Pick<Tail, "reader" | "sequence"> {
    const range = { from, windowBytes: WINDOW_BYTES };
    const reader = new JournalReader(this.volume, incarnation, this.recordBytesMax, "salvaging", range);
    return { reader, sequence: from.sequence };
  }

  private async read(incarnation: IncarnationId, tail: Tail): Promise<void> {
    if (tail.isFinal) return;
    const { packed } = this.journals;
    const isDue = performance.now() - tail.checkedMs >= CHECKPOINT_READ_MS;
    const checkpoint = isDue ? await this.checkpoints.read(incarnation) : undefined;
    if (isDue) tail.checkedMs = performance.now();
    if (checkpoint && this.listeners.size === 0) this.skipTo(incarnation, tail, checkpoint.at);
    const mark = packed.markOf(incarnation)?.at;
    if (mark && mark.sequence > tail.sequence && this.listeners.size > 0) {
      for await (const { record } of packed.since(incarnation, tail.sequence)) this.tell(record);
    }
    if (mark) this.skipTo(incarnation, tail, mark);
    if (!this.journals.endsAt(incarnation, tail.sequence)) await this.readOn(tail);
    if (!checkpoint) return;
    if (checkpoint.at.sequence > tail.sequence) this.miss();
    this.skipTo(incarnation, tail, checkpoint.at);
    tail.isFinal = checkpoint.isFinal;
  }

  /** Forgets the records up to `resolved`, and goes on from there unless the reader is past it. */
  private skipTo(incarnation: IncarnationId, tail: Tail, resolved: Mark): void {
    // The same sequence may name the start of the next segment, where the reader's own segment is removed.
    if (resolved.sequence >= tail.sequence) Object.assign(tail, this.at(incarnation, resolved));
    if (resolved.sequence <= tail.resolved) return;
    tail.resolved = resolved.sequence;
    for (const [path, { sequence }] of tail.paths) if (sequence <= tail.resolved) tail.paths.delete(path);
  }

  private async readOn(tail: Tail): Promise<void> {
    try {
      for await (const frames of tail.reader.readOn()) {
        for (const { type, sequence, payload } of frames) {
          if (sequence !== tail.sequence + 1) this.miss();
          tail.sequence = sequence;
          if (type !== FrameType.operation) continue;
          const record = decodeOperation(payload);
          for (const { path, revision } of record.changes)
            tail.paths.set(path, { sequence, revision: Math.max(revision, tail.paths.get(path)?.revision ?? 0) });
          this.tell(record);
        }
        // A writer can append as fast as this loop reads, so it must end before it meets an empty window.
        if (tail.reader.wasAtEnd && !(await tail.reader.hasNextSegment())) return;
        await yieldIfDue();
      }
    } catch (error) {
      if (!(error instanceof JournalCorruptError)) throw error;
      // The journal's next checkpoint leads past the damage.
      this.miss();
    }
  }

  private tell({ changes }: OperationRecord): void {
    for (const listener of this.listeners) for (const { path, revision } of changes) listener.hear(path, revision);
  }

  private miss(): void {
    for (const listener of this.listeners) listener.miss();
  }
}
