/**
 * A journal record is written before its operation commits, so compaction has to find out whether it did. For that it
 * "walks" each path: it starts at the path's baton (its ownership record), and follows the changes backwards.
 */

import { eachOf } from "../../model/async/each.js";
import { Serial } from "../../model/async/serial.js";
import { isRedo, NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import { absentBaton, type Baton, isFinished } from "../../storage/protocol/baton.js";
import { type Head, ignoreDamage } from "../../storage/protocol/heads.js";
import type { HistoryDependencies } from "../dependencies.js";

/** How many paths are walked concurrently. Their file system calls reach the I/O thread in a single message. */
const PARALLEL = 32;
/**
 * After this many single reads, a walk prefetches neighbouring records. Each read costs a turn of the event loop, so
 * reading one at a time would fall behind the writers of a busy path.
 */
const SINGLE_READS_MAX = 4;
const NEIGHBOURS_MAX = 64;

/** Records that need not be read again. */
export type KnownRecords = ReadonlyMap<OperationId, OperationRecord>;

type Link = Pick<PathChange, "path" | "baseOperation" | "baseRevision">;

/** A walk from the baton of a path back along its history. */
interface Walk {
  readonly baton: Baton;
  readonly committed: Set<OperationId>;
  /** The oldest change met so far; undefined at the start of the history. */
  at: Link | undefined;
  reads: number;
}

/**
 * Decides which journal records have committed. A path's baton (its ownership record) names the last committed
 * operation, and each change names its predecessor: a record has committed if it is on that chain. Looking for an abort
 * record instead would mean searching all journals.
 *
 * Each baton is read once and then cached. So ask an instance only about operations that had committed or aborted
 * before its first call.
 */
export class CommitStatus {
  private readonly walks = new Map<FilePath, Promise<Walk>>();
  /** Prefetched changes by path. A walk removes each one as it reaches it. */
  private readonly ahead = new Map<FilePath, Map<OperationId, Link & { readonly revision: number }>>();
  private readonly readingAhead = new Serial();

  constructor(
    private readonly dependencies: Pick<HistoryDependencies, "batons" | "heads" | "journals">,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /**
   * Walks the paths of all `known` records concurrently, so that `hasCommitted` finds its answers cached. Damage is
   * ignored here, because `hasCommitted` meets it again and reports it.
   */
  async prepare(known: KnownRecords): Promise<void> {
    const oldest = new Map<FilePath, { readonly operation: OperationId; readonly change: PathChange }>();
    for (const { operation, changes } of known.values())
      for (const change of changes)
        if (change.revision < (oldest.get(change.path)?.change.revision ?? Number.POSITIVE_INFINITY))
          oldest.set(change.path, { operation, change });
    await eachOf(oldest.keys(), PARALLEL, (path) => this.walkOf(path));
    await eachOf(oldest.values(), PARALLEL, ({ operation, change }) =>
      this.leadsTo(operation, change, known).catch(ignoreDamage),
    );
  }

  /**
   * Whether the record has committed; undefined if the batons of its paths do not prove it either way yet. Calls must
   * not overlap. If a record in the chain is lost, the walk continues through a placeholder for that record.
   */
  async hasCommitted(record: OperationRecord, known: KnownRecords) {
    const outcomes = new Set<boolean | undefined>();
    for (const change of record.changes) outcomes.add(await this.leadsTo(record.operation, change, known));
    return outcomes.size === 1 ? [...outcomes][0] : undefined;
  }

  /**
   * Call this once a record is packed. Frees the walk of each path whose newest change is in that record, so that a
   * long run does not keep every path in memory.
   */
  async forget({ operation, changes }: OperationRecord): Promise<void> {
    for (const { path } of changes) {
      if ((await this.walks.get(path))?.baton.last !== operation) continue;
      this.walks.delete(path);
      this.ahead.delete(path);
    }
  }

  private async leadsTo(operation: OperationId, change: PathChange, known: KnownRecords) {
    const { path, epoch, revision } = change;
    let walk = await this.walkOf(path);
    // The path appears to have no baton (`isCold`). But a path with an unpacked record must have one, so the baton may
    // have been lost. Probe again, and pass the record's operation as evidence that a baton should exist.
    if (walk.baton.isCold) {
      this.walks.set(path, this.begin(path, operation));
      walk = await this.walkOf(path);
    }
    if (!walk.baton.isCold && walk.baton.epoch < (isFinished(walk.baton) ? epoch : epoch + 1)) return undefined;
    while (walk.at && walk.at.baseRevision >= revision && !walk.committed.has(operation)) {
      this.signal?.throwIfAborted();
      await this.step(walk, walk.at, known);
    }
    if (walk.committed.has(operation)) return true;
    const { baton } = walk;
    if (isFinished(baton) || !isRedo(baton.owner)) return false;
    // A recovery after a power cut owns the baton and has not finished, so `baton.last` may be out of date. The record
    // has certainly failed only if `baton.last` has a higher epoch (fencing token) than the record.
    const last = await this.dependencies.heads.lastOf(path, baton.last);
    return last && last.change.epoch > epoch ? false : undefined;
  }

  private async step(walk: Walk, at: Link, known: KnownRecords): Promise<void> {
    const { path, baseOperation } = at;
    const record = known.get(baseOperation);
    let base: Link | undefined = (record && changeOf(record, path)) ?? this.takeAhead(at);
    if (!base && walk.reads >= SINGLE_READS_MAX) {
      // Another walk's pending prefetch may deliver the base.
      await this.readingAhead.idle;
      base = this.takeAhead(at);
    }
    if (base) walk.committed.add(baseOperation);
    else {
      const before = await this.read(at);
      if (before) walk.committed.add(before.record.operation);
      if (before && ++walk.reads >= SINGLE_READS_MAX) await this.readAhead(before.record.operation);
      base = before?.change;
    }
    walk.at = base && { path, baseOperation: base.baseOperation, baseRevision: base.baseRevision };
  }

  private read(at: Link): Promise<Head | undefined> {
    const { heads } = this.dependencies;
    return Number.isFinite(at.baseRevision) ? heads.before(at) : heads.lastOf(at.path, at.baseOperation);
  }

  private takeAhead({ path, baseOperation, baseRevision }: Link): Link | undefined {
    const found = this.ahead.get(path)?.get(baseOperation);
    this.ahead.get(path)?.delete(baseOperation);
    // Use the prefetched change only if it has the expected revision number. Otherwise the caller reads the base
    // through `Heads.before`. At the start of a walk the expected number is unknown (Infinity).
    return found?.revision === baseRevision || !Number.isFinite(baseRevision) ? found : undefined;
  }

  /**
   * Prefetches the records that precede `from` in its journal, and keeps their changes in `ahead`. Only one prefetch
   * runs at a time, since records may be large. Never rejects.
   */
  private readAhead(from: OperationId): Promise<unknown> {
    return this.readingAhead.run(async () => {
      for (const { operation, changes } of await this.dependencies.journals.findBefore(from, NEIGHBOURS_MAX))
        for (const { path, revision, baseOperation, baseRevision } of changes) {
          if (!this.walks.has(path)) continue;
          const links = this.ahead.get(path) ?? new Map();
          this.ahead.set(path, links.set(operation, { path, revision, baseOperation, baseRevision }));
        }
    });
  }

  /** The memoized walk of `path`, so that its baton is read once. Calls may overlap. */
  private walkOf(path: FilePath): Promise<Walk> {
    const walk = this.walks.get(path) ?? this.begin(path);
    this.walks.set(path, walk);
    return walk;
  }

  private async begin(path: FilePath, recorded?: OperationId): Promise<Walk> {
    this.signal?.throwIfAborted();
    const baton = (await this.dependencies.batons.probe(path, () => recorded)) ?? absentBaton(pathHash(path));
    const at = { path, baseOperation: baton.last, baseRevision: Number.POSITIVE_INFINITY };
    return { baton, committed: new Set(), at: baton.last === NO_OPERATION ? undefined : at, reads: 0 };
  }
}
