/**
 * Each replica writes its own journal, and a compaction run moves the records of all journals into packs, batch by
 * batch. The previous change of a path, the "base" of a change, may be in a different journal. This file decides how
 * much of a batch can be packed so that no change is packed before its base.
 */

import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import { isDamage } from "../../storage/protocol/heads.js";

/** The committed records that a batch has read from one journal, in their order. */
export interface JournalSlice {
  readonly incarnation: IncarnationId;
  readonly records: readonly OperationRecord[];
}

export interface JournalReads {
  readonly slices: readonly JournalSlice[];
  /** How far each journal has been read, by this batch or before. */
  readonly ends: Readonly<Record<string, { readonly at: Mark; readonly isOver: boolean }>>;
  /** The journals of which this run will read more. */
  readonly continuing: ReadonlySet<IncarnationId>;
  /** The newest packed change of each path in the records, where it is known. */
  readonly heads: ReadonlyMap<FilePath, HeadEntry>;
}

/**
 * Finds closed cuts. A closed cut is a prefix of each journal, such that the base of every change is either in the cut
 * or already packed (H12). Packing only closed cuts makes every manifest a state that the volume has had. Each packed
 * change records the generation in which it entered the manifest.
 *
 * Each journal's slice is cut off at the first record whose base is still unpacked and outside the cut. This cannot
 * deadlock. A base is journaled before any record that builds on it, so the oldest unpacked record of all journals
 * waits for nothing, and a batch that includes every journal makes progress.
 *
 * A run stops reading a journal at its checkpoint, or at a record whose commit status is unknown. If a base lies beyond
 * that point, the records that build on it wait for a later run. A base that is in no journal is packed or lost, and
 * blocks nothing.
 */
export class ClosedCuts {
  /** For each journal that was scanned for a base: the sequence numbers in the ids of its unpacked operations. */
  private readonly tails = new Map<IncarnationId, Set<number> | "unreadable">();

  constructor(private readonly journals: Journals) {}

  /** How many records of each journal slice can be packed. */
  async lengthsOf(reading: JournalReads): Promise<number[]> {
    const { slices, heads, continuing } = reading;
    const waiting = new Set(slices.flatMap(({ records }) => records.map(({ operation }) => operation)));
    const all = new Set(waiting);
    const lengths = slices.map(() => 0);
    const isOpen = ({ path, baseOperation, baseRevision }: PathChange): boolean =>
      waiting.has(baseOperation) ||
      (!all.has(baseOperation) && isOperationId(baseOperation) && (heads.get(path)?.revision ?? 0) < baseRevision);
    /**
     * Whether a change must wait because its base is still unpacked. An exact answer may need a scan of the base's
     * journal. If a later batch will read more of that journal anyway, the change simply waits. But with `isStuck` the
     * scan is always done, since the batch would otherwise pack nothing.
     */
    const mustWait = async ({ baseOperation }: PathChange, isStuck: boolean): Promise<boolean> => {
      if (waiting.has(baseOperation)) return true;
      const { incarnation } = partsOf(baseOperation);
      if (!isStuck && continuing.has(incarnation) && !this.tails.has(incarnation)) return true;
      return await this.isUnpacked(baseOperation, reading);
    };
    const advance = async (isStuck: boolean): Promise<boolean> => {
      const before = waiting.size;
      for (const [at, { records }] of slices.entries())
        strand: for (let record = records[lengths[at]!]; record; record = records[++lengths[at]!]) {
          for (const change of record.changes) if (isOpen(change) && (await mustWait(change, isStuck))) break strand;
          waiting.delete(record.operation);
        }
      return waiting.size < before;
    };
    while ((await advance(false)) || (waiting.size === all.size && (await advance(true))));
    return lengths;
  }

  /**
   * Whether `operation` is in the unpacked part of its journal. Scans the journal file, because a cache may still have
   * a record that the volume has lost.
   */
  private async isUnpacked(operation: OperationId, reading: JournalReads): Promise<boolean> {
    const { incarnation, sequence } = partsOf(operation);
    const tail = this.tails.get(incarnation) ?? (await this.tailOf(incarnation, reading));
    this.tails.set(incarnation, tail);
    return tail === "unreadable" || tail.has(sequence);
  }

  private async tailOf(
    incarnation: IncarnationId,
    { slices, ends }: JournalReads,
  ): Promise<Set<number> | "unreadable"> {
    const read = slices.find((slice) => slice.incarnation === incarnation)?.records ?? [];
    const tail = new Set(read.map(({ operation }) => partsOf(operation).sequence));
    const { at = JOURNAL_START, isOver = false } = ends[incarnation] ?? {};
    if (isOver) return tail;
    try {
      for await (const scanned of this.journals.scan(incarnation, { at, isFinal: false, foreignAborts: [] }))
        if (scanned.type === "operation") tail.add(partsOf(scanned.record.operation).sequence);
    } catch (error) {
      if (!isDamage(error)) throw error;
      return "unreadable";
    }
    return tail;
  }
}
