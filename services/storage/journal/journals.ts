/**
 * Each incarnation (one run of a replica process) writes its own journal of operation records. Compaction later moves
 * the records into packs, immutable files that are listed in the volume's manifest.
 */

import { LRUCache } from "lru-cache";
import { Cache } from "../../memory/cache.js";
import { CACHES } from "../../memory/consumers.js";
import { asHint } from "../../model/async/hint.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { memoized } from "../../model/memoized.js";
import { type IncarnationId, type OperationId, operationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { memoryOf, type OperationRecord, withOwnBytes } from "../../model/record.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { unless, type Volume } from "../../volume/volume.js";
import { Followed } from "./followed.js";
import { FrameType } from "./frame.js";
import { FrameReads } from "./frame-reads.js";
import { Holes } from "./holes.js";
import { statMember } from "./members.js";
import type { ChangeKey } from "./packed.js";
import { HistoryDamagedError, NOTHING_PACKED, type Packed, type PackedReceipt } from "./packed.js";
import type { Position } from "./position.js";
import { JournalCorruptError } from "./reader.js";
import { type Checkpoint, encodeAbort } from "./record.js";
import { decodeOperation } from "./record-decoder.js";
import { encodeInPieces } from "./record-pieces.js";
import { type Scanned, Scans } from "./scans.js";
import { Table } from "./table.js";
import { Unpacked } from "./unpacked.js";
import type { Appended, JournalWriter } from "./writer.js";

/** More than the operations that usually run at once. A read that is dropped early is only made again. */
const OPEN_READS_MAX = 1024;

export interface JournalsLimits {
  readonly recordBytesMax: number;
  /**
   * The memory limit of the cache of decoded records. The cache saves rereading a path's newest record at each change.
   */
  readonly recordsCachedBytesMax: number;
}

/**
 * A single view of all journals (write-ahead logs) of the volume. It appends to this replica's journal, and finds the
 * record of any operation in any journal or pack. Records come only from the volume or this process, never from Redis.
 *
 * Reads race with compaction, which advances a journal's mark (the position up to which it is packed) and then deletes
 * the segments before the mark. Deleted segments read as empty. So a miss, an error or the end of a journal is trusted
 * only if the mark is unchanged afterwards; otherwise the read is retried (H6).
 */
export class Journals {
  private readonly own = new Table();
  private readonly followed = new Map<IncarnationId, Followed>();
  private readonly aborts = new Set<OperationId>();
  private readonly cache: Cache<string, OperationRecord>;
  /**
   * A separate cache for scans of whole trees. A scan uses each record only briefly, and would otherwise evict the
   * records of busy paths from `cache`. Records that were read together share one buffer, which is freed only when all
   * of them are evicted. So eviction is in insertion order.
   */
  private readonly passing: Cache<OperationId, OperationRecord>;
  private readonly scans: Scans;
  private readonly frames: FrameReads;
  private readonly reading = new Map<OperationId, Promise<OperationRecord>>();
  /** When each cached record was read from its journal, by the monotonic clock. */
  private readonly readMs = new WeakMap<OperationRecord, number>();
  /** The latest reads of records in the open segment, with the monotonic time at which each began. */
  private readonly openReads = new LRUCache<OperationId, { atMs: number; isSound: Promise<boolean> }>(
    entriesAtMost(OPEN_READS_MAX),
  );
  /** The sequence of the record that `seal` wrote last. */
  private sealed = 0;
  private emptyings = 0;
  readonly holes: Holes;
  readonly unpacked: Unpacked;

  constructor(
    private readonly volume: Volume,
    readonly incarnation: IncarnationId,
    private readonly writer: JournalWriter,
    private readonly limits: JournalsLimits,
    readonly packed: Packed = NOTHING_PACKED,
    /** Called for damage that a read has skipped (I18), possibly several times for the same damage. */
    readonly onDamage: (error: unknown) => void = () => undefined,
  ) {
    this.frames = new FrameReads(volume, limits.recordBytesMax);
    this.holes = new Holes(volume, limits.recordBytesMax);
    this.scans = new Scans(volume, packed, this.holes, limits.recordBytesMax, onDamage, (operation, at) => {
      if (at.incarnation !== incarnation) this.follow(at.incarnation).note(partsOf(operation).sequence, at);
    });
    this.unpacked = new Unpacked(this.scans);
    const limit = limits.recordsCachedBytesMax;
    this.cache = new Cache("records", { limit, unitsOf: memoryOf });
    const passingLimit = Math.min(limit, CACHES.passingRecords.limit);
    this.passing = new Cache("passingRecords", { limit: passingLimit, unitsOf: memoryOf });
  }

  /**
   * Resolves when the records are durable, with the position of the first. They share a flush, so all are written or
   * none. Rejects as JournalWriter.append does.
   */
  async append(...records: readonly OperationRecord[]): Promise<Appended> {
    // A snapshot includes the changes up to one position in each journal, its consistent cut. The moment of the cut is
    // announced in the manifest, so reload the manifest while a cut is expected. If the cut has been announced,
    // `refresh` notes the current end of this journal as its position, and the snapshot excludes the new records (H17).
    if (this.packed.isCutPending) await this.packed.refresh();
    const payloads = records.map(encodeInPieces);
    const positions = await Promise.all(payloads.map((payload) => this.writer.append(FrameType.operation, payload)));
    for (const [at, record] of records.entries()) {
      this.own.set(partsOf(record.operation).sequence, positions[at] as Appended);
      this.cache.set(record.operation, withOwnBytes(record));
    }
    return positions[0] as Appended;
  }

  /**
   * Resolves when the abort of `operation` is durable, so that crash recovery can no longer redo the operation. For a
   * group commit, `operation` is the leader, and `followers` are the other members, oldest first.
   */
  async abort(operation: OperationId, reason: string, followers: readonly OperationId[] = []): Promise<void> {
    // Abort the newest member first, which is the leader. Each member builds on the previous one. If a power cut keeps
    // only the first few aborts, no remaining record then builds on an aborted one.
    const all = [operation, ...followers.toReversed()];
    // This replica's checkpoints list its aborts of other incarnations' operations, because recovery does not read
    // abort records before a checkpoint. Add to that list before writing the record, so that no checkpoint can pass the
    // record without listing it. Listing it early is safe, because the operation is already fenced and can never
    // commit.
    if (partsOf(operation).incarnation !== this.incarnation) {
      for (const each of all) this.aborts.add(each);
      await this.assertKnown();
    }
    await Promise.all(all.map((each) => this.writer.append(FrameType.abort, encodeAbort(each, reason), "reserve")));
  }

  /**
   * Throws ENOSPC if this replica started on a full volume and could not yet create its identity file in
   * `incarnations/`. No journal may be created before that file, because recovery would mistake the journal for a
   * leftover from before a power cut.
   */
  private async assertKnown(): Promise<void> {
    if (this.writer.end.sequence === 0 && !(await statMember(this.volume, this.incarnation)))
      throw Object.assign(new Error("ENOSPC: this replica is not on the volume yet"), { code: "ENOSPC" });
  }

  /**
   * Starts a new segment file, so that compaction can remove the current one. Does nothing if no record was written
   * since the last call. The writer rotates only when it appends, so a no-op record is appended: an abort of `unused`,
   * an id that no operation has.
   */
  async seal(unused: OperationId): Promise<void> {
    await this.packed.refresh();
    this.own.forgetBefore(this.scans.firstSegmentOf(this.incarnation));
    for (const other of this.followed.keys()) if (this.packed.markOf(other)?.isFinal) this.followed.delete(other);
    if (this.writer.end.sequence === this.sealed) return;
    const { sequence, offset } = await orFromReserve(() => {
      this.writer.seal();
      return this.writer.append(FrameType.abort, encodeAbort(unused, "begins a segment"));
    });
    if (offset === 0) this.sealed = sequence;
  }

  /** The operations of other incarnations that this replica's journal aborts. */
  get foreignAborts(): readonly OperationId[] {
    return [...this.aborts];
  }

  /** Forgets the aborts for which `isOver` is true, because no checkpoint has to name them any more. */
  forgetAborts(isOver: (operation: OperationId) => boolean): void {
    for (const operation of this.aborts) if (isOver(operation)) this.aborts.delete(operation);
  }

  /**
   * The record of `operation`; undefined if no journal or pack holds it. A record from a pack is reduced to the change
   * of `path`, or has no file contents if `path` is omitted. Throws JournalCorruptError or HistoryDamagedError.
   */
  async find(operation: OperationId, path?: FilePath, revision?: number): Promise<OperationRecord | undefined> {
    const cached = this.cached(operation, path);
    if (cached) return cached;
    const { incarnation } = partsOf(operation);
    for (;;) {
      const mark = this.packed.markOf(incarnation);
      const { emptyings } = this;
      // A damaged pack matters only if the journal does not have the record either.
      const mayBePacked = this.packed.mayHave(operation);
      const packed = mayBePacked && (await this.packed.find(operation, path, revision).catch(asDamage));
      if (packed && !(packed instanceof Error)) {
        if (path && emptyings === this.emptyings) this.cache.set(`${operation} ${path}`, packed);
        return packed;
      }
      try {
        const record = mark?.isFinal ? undefined : await this.findInJournal(operation);
        if (!record && packed) throw packed;
        if (record) return record;
        // The record was not found. Retry if it may have reached a pack during the search, which can happen in two
        // ways. Compaction packs it, and advances the journal's mark (`hasMoved`). Or a capture (a backup of an
        // existing tree) writes it directly into a pack, which shows only in `mayHave`.
        if (!(await this.scans.hasMoved(incarnation, mark)) && (mayBePacked || !this.packed.mayHave(operation)))
          return undefined;
      } catch (error) {
        if (!(await this.scans.hasMoved(incarnation, mark))) throw error;
      }
    }
  }

  /**
   * Batch form of `find`, for tree scans. Records from journals share large read buffers and are cached only in
   * `passing`, so the caller must not keep them. An unreadable record yields undefined; call `find` to get its error.
   */
  async findAll(wanted: readonly ChangeKey[]): Promise<(OperationRecord | undefined)[]> {
    const records = wanted.map(({ operation, path }) => this.cached(operation, path));
    const open = () => [...records.keys()].filter((at) => !records[at]);
    const isPacked = memoized((operation: OperationId) => this.packed.mayHave(operation));
    const packed = open().filter((at) => isPacked(wanted[at]!.operation));
    const found = packed.length > 0 ? await this.packed.findAll(packed.map((at) => wanted[at]!)) : [];
    for (const [index, at] of packed.entries()) records[at] = found[index];
    const readOnce = memoized((operation: OperationId) => this.readPassing(operation));
    await Promise.all(
      open().map(async (at) => {
        const { operation, path, revision } = wanted[at]!;
        records[at] = await (isPacked(operation) ? asHint(this.find(operation, path, revision)) : readOnce(operation));
      }),
    );
    return records;
  }

  /**
   * As `findAll`, for up to `count` operations just before `operation` in its journal. Reads only records whose
   * positions are already known.
   */
  async findBefore(operation: OperationId, count: number): Promise<OperationRecord[]> {
    const { incarnation, sequence } = partsOf(operation);
    const positions = incarnation === this.incarnation ? this.own : this.followed.get(incarnation);
    const reads: Promise<OperationRecord | undefined>[] = [];
    for (let each = Math.max(1, sequence - count); each < sequence; each++)
      if (positions?.get(each)) reads.push(this.readPassing(operationId(incarnation, each)));
    const records = await Promise.all(reads);
    return records.filter((record) => record !== undefined);
  }

  private async readPassing(operation: OperationId): Promise<OperationRecord | undefined> {
    try {
      const at = await this.positionOf(operation);
      if (!at) return undefined;
      const { payload } = await this.frames.at(at, true);
      const record = decodeOperation(payload);
      if (record.operation !== operation) return undefined;
      this.passing.set(operation, record);
      return record;
    } catch {
      return undefined;
    }
  }

  /**
   * Drops the cached records after history was erased. Otherwise the cache could still serve purged content, or show
   * the erased revisions of a path as the history of a new file at that path.
   */
  emptyCaches(): void {
    this.emptyings += 1;
    this.cache.clear();
    this.passing.clear();
  }

  /** As `find`, but only in memory. */
  cached(operation: OperationId, path?: FilePath): OperationRecord | undefined {
    return (
      this.cache.get(operation) ?? this.passing.peek(operation) ?? (path && this.cache.get(`${operation} ${path}`))
    );
  }

  /**
   * The whole record of a committed operation, to answer an idempotent retry. Returns "expired" if the packs no longer
   * keep its request id.
   */
  async receiptOf(operation: OperationId): Promise<OperationRecord | "expired" | undefined> {
    const record = await this.find(operation);
    return !record?.requestId && this.packed.mayHave(operation) ? "expired" : record;
  }

  /**
   * The position of the operation's record. Undefined if no journal has it, or if compaction may have removed its
   * segment.
   */
  private async positionOf(operation: OperationId): Promise<Position | undefined> {
    const { incarnation, sequence } = partsOf(operation);
    const isOwn = incarnation === this.incarnation;
    const position = isOwn ? this.own.get(sequence) : await this.follow(incarnation).find(sequence);
    if (!position || position.segment < this.scans.firstSegmentOf(incarnation)) return undefined;
    return { incarnation, segment: position.segment, offset: position.offset };
  }

  private async findInJournal(operation: OperationId): Promise<OperationRecord | undefined> {
    const at = await this.positionOf(operation);
    if (!at) return undefined;
    // Concurrent lookups share one read, because the paths of a transaction are often looked up together.
    let reading = this.reading.get(operation);
    if (!reading) {
      reading = this.readRecord(operation, at).finally(() => this.reading.delete(operation));
      this.reading.set(operation, reading);
    }
    return await reading;
  }

  private async readRecord(operation: OperationId, at: Position): Promise<OperationRecord> {
    const { emptyings } = this;
    // This replica gives its open segment a lost name back. Any other missing segment is damage.
    const isOpen = at.incarnation === this.incarnation && at.segment === this.writer.end.segment;
    const frame = await unless(isOpen ? [] : ["ENOENT"], this.frames.at(at));
    if (!frame) throw new JournalCorruptError(at, "its segment is missing");
    const record = decodeOperation(frame.payload);
    if (record.operation !== operation)
      throw new JournalCorruptError(at, `${record.operation} instead of ${operation}`);
    if (emptyings === this.emptyings) this.cache.set(operation, record);
    this.readMs.set(record, performance.now());
    return record;
  }

  /** Begins the read for a call of `readsBackFromOpen` that will probably follow. */
  readAhead(operation: OperationId): void {
    if (!this.openReads.has(operation)) void this.readsBackFromOpen(operation, 0);
  }

  /**
   * Whether the segment that this replica is writing has the sound record of `operation`. This costs one read, of the
   * open file, unless one was begun after `sinceMs`. False proves no damage: `readsBack` decides that.
   */
  readsBackFromOpen(operation: OperationId, sinceMs: number): Promise<boolean> | boolean {
    const known = this.openReads.get(operation);
    if (known && known.atMs >= sinceMs) return known.isSound;
    const { incarnation, sequence } = partsOf(operation);
    const at = incarnation === this.incarnation ? this.own.get(sequence) : undefined;
    if (at?.segment !== this.writer.end.segment) return false;
    const cached = this.cache.peek(operation);
    const isSound = this.writer.hasFrameAt(at, cached ? memoryOf(cached) : 0);
    this.openReads.set(operation, { atMs: performance.now(), isSound });
    return isSound;
  }

  /**
   * Whether a journal on the volume has the record of `operation`. Reads it past the cache, unless it was read after
   * `sinceMs`. Throws JournalCorruptError, and ENOENT if its segment is gone.
   */
  async readsBack(operation: OperationId, sinceMs: number): Promise<boolean> {
    const cached = this.cache.peek(operation);
    const readMs = (cached && this.readMs.get(cached)) ?? Number.NEGATIVE_INFINITY;
    if (readMs >= sinceMs || (await this.readsBackFromOpen(operation, sinceMs))) return true;
    return (await this.findInJournal(operation)) !== undefined;
  }

  /** Whether `incarnation` is this one, and its journal has no durable record after `sequence`. */
  endsAt(incarnation: IncarnationId, sequence: number): boolean {
    return incarnation === this.incarnation && this.writer.end.sequence <= sequence;
  }

  incarnations(): Promise<IncarnationId[]> {
    return this.scans.incarnations();
  }

  scan(incarnation: IncarnationId, from?: Checkpoint): AsyncGenerator<Scanned> {
    return this.scans.scan(incarnation, from);
  }

  scanSince(incarnation: IncarnationId, sequence: number): AsyncGenerator<Scanned | PackedReceipt> {
    return this.scans.scanSince(incarnation, sequence);
  }

  private follow(incarnation: IncarnationId): Followed {
    let followed = this.followed.get(incarnation);
    const lowest = this.packed.markOf(incarnation)?.at.segment ?? 1;
    // Start over when compaction has removed segments: a reader positioned in a removed one would never advance.
    if (followed?.lowest !== lowest) {
      followed = new Followed(this.volume, incarnation, this.limits.recordBytesMax, lowest);
      this.followed.set(incarnation, followed);
    }
    return followed;
  }
}

function asDamage(error: unknown): HistoryDamagedError {
  if (!(error instanceof HistoryDamagedError)) throw error;
  return error;
}
