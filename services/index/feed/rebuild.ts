import { randomUUID } from "node:crypto";
import { Cache } from "../../memory/cache.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { SingleFlight } from "../../model/async/serial.js";
import { until } from "../../model/async/waiting.js";
import { type IncarnationId, NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { Checkpoints } from "../../storage/checkpoint/checkpoints.js";
import type { Journals } from "../../storage/journal/journals.js";
import { ignoreDamagedPack } from "../../storage/journal/packed.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import { type Batons, isFinished, isWaiting } from "../../storage/protocol/batons.js";
import { type Heads, ignoreDamage } from "../../storage/protocol/heads.js";
import type { Resolver } from "../../storage/protocol/resolver.js";
import type { Announced } from "../redis/bounds.js";
import type { Index } from "../redis/index.js";
import { type IndexedChange, type IndexedRecord, toIndexed } from "../redis/indexed-record.js";
import type { IndexBudget } from "./budget.js";

export interface RebuiltIndex {
  readonly paths: number;
  readonly revisions: number;
  readonly journals: number;
  readonly records: number;
}

/** What has been read from the journals. */
interface Found {
  /**
   * For each path, one operation that changed it according to a journal. Such a path should have a baton (the ownership
   * record that names its last operation), so this map helps to detect a lost baton.
   */
  readonly recorded: Map<FilePath, OperationId>;
  /** For each path, the lowest revision of its records. */
  readonly paths: Map<FilePath, number>;
  /** Up to where each journal was read. */
  readonly read: Map<IncarnationId, Mark>;
  /**
   * A cache of the scanned records, so that walking a path's history need not read them again while changes wait for
   * the rebuild.
   */
  readonly scanned: Cache<OperationId, IndexedRecord>;
  records: number;
  revisions: number;
}

const BATCH = 256;
/**
 * How long a claim (one replica's exclusive right to rebuild) lasts without renewal. After that, another replica may
 * take over.
 */
const CLAIM_MS = 5_000;
const CLAIM_RETRY_MS = 100;

/**
 * Rebuilds the Redis index from the volume (I8). For each path, it starts at the operation that the baton names, and
 * follows the chain of earlier operations through the journals. Then it indexes the records that compaction has moved
 * into packs, without reading file contents. Changes wait meanwhile.
 *
 * A *bounded* index (one with a memory budget) needs only the unexpired request ids from the packs. Changes resume once
 * those are indexed, so their pause does not grow with the history. `IndexBudget` brings packed revisions back
 * afterwards.
 *
 * The replica that holds the claim `rebuilder` reads all journals, clears the index, and then reads what was appended
 * since. So each change is either read here, or sent by its replica after the clearing. The index is marked ready only
 * if the claim still exists, so a FLUSHALL in the middle restarts the rebuild.
 */
export class IndexRebuild {
  private readonly rebuilding = new SingleFlight<Found | undefined>();

  constructor(
    private readonly index: Index,
    private readonly journals: Journals,
    private readonly checkpoints: Checkpoints,
    private readonly batons: Batons,
    private readonly resolver: Resolver,
    private readonly heads: Heads,
    private readonly budget: IndexBudget,
    private readonly requestIdKeepMs: number,
    /** How many paths are indexed at once. */
    private readonly parallel: number,
  ) {}

  /** Rebuilds the index. Joins a rebuild that is under way here, and first waits for one at another replica. */
  async run(): Promise<RebuiltIndex> {
    for (;;) {
      const joined = await this.rebuilding.run(() => this.claimAndRebuild());
      if (!joined) continue; // it had joined `runIfMissing`, which had nothing to do
      const found = { ...joined, paths: new Map(joined.paths) };
      await this.budget.refill((batch) => countPacked(found, batch));
      return rebuiltOf(found);
    }
  }

  /**
   * Rebuilds the index if it is missing and no other replica rebuilds it. Returns undefined when there was nothing to
   * do.
   */
  async runIfMissing(): Promise<RebuiltIndex | undefined> {
    if (this.rebuilding.underWay) return undefined;
    const found = await this.rebuilding.run(async () => {
      for (;;) {
        if (await this.index.isReady()) return undefined;
        const claim = randomUUID();
        if (!(await this.index.claimRebuild(claim, CLAIM_MS))) return undefined;
        // Check again, because another replica may have finished a rebuild just before the claim was taken. If so,
        // release the claim by renewing it for 0 ms.
        if (await this.index.isReady()) {
          await this.index.renewRebuild(claim, 0);
          return undefined;
        }
        const rebuilt = await this.rebuildUnder(claim);
        if (rebuilt) return rebuilt;
      }
    });
    return found && rebuiltOf(found);
  }

  private claimAndRebuild(): Promise<Found> {
    return until({ pauseMs: CLAIM_RETRY_MS }, async () => {
      const claim = randomUUID();
      return (await this.index.claimRebuild(claim, CLAIM_MS)) && (await this.rebuildUnder(claim));
    });
  }

  /**
   * Rebuilds under a claim, and renews it meanwhile. Returns undefined when the claim was lost: Redis lost its memory,
   * or this process stood still and another replica took over.
   */
  private async rebuildUnder(claim: string): Promise<Found | undefined> {
    const renewal = setInterval(() => this.index.renewRebuild(claim, CLAIM_MS).catch(() => undefined), CLAIM_MS / 3);
    try {
      const rebuilt = await this.rebuild(claim);
      return rebuilt && (await this.index.endRebuild(claim)) ? rebuilt : undefined;
    } finally {
      clearInterval(renewal);
    }
  }

  /** Returns undefined when the claim was lost before the old index was removed completely. */
  private async rebuild(claim: string): Promise<Found | undefined> {
    const scanned: Found["scanned"] = new Cache("scannedRecords", { unitsOf: ({ changes }) => changes.length });
    const found: Found = { scanned, paths: new Map(), recorded: new Map(), read: new Map(), records: 0, revisions: 0 };
    // Reads all journals and packs first: if one cannot be read, this fails while the old index still stands.
    await this.readOn(found);
    if (await this.index.isReady()) for await (const _ of await this.packedRecords());
    // Clear the old index before the second read of the journals, so that no change is missed. A change that commits
    // before the clearing is found by that read. A later change is sent to the new index by its own replica.
    if (!(await this.index.clear(claim))) return undefined;
    const { connection } = this.index;
    // All operations up to a checkpoint are resolved, so the walks below find those that have committed.
    const checkpoints = await this.checkpoints.readAll(await this.journals.incarnations());
    await this.readOn(found);
    for await (const paths of batchesOf(found.paths, BATCH)) await this.indexPaths(paths, found);
    const { packed } = this.journals;
    const marks = packed.incarnations().map((each) => [each, packed.markOf(each)] as const);
    // Read the packs last, so that records which compaction packed during the journal scan are not missed.
    for await (const batch of batchesOf(await this.packedRecords(), BATCH)) {
      countPacked(found, batch);
      await this.index.reapply(batch);
    }
    // Set the watermarks, which say how far each journal is indexed. Otherwise the restores and listings that have
    // waited for this rebuild would read the whole journals again, in search of unindexed records.
    for (const [incarnation, mark] of [...marks, ...checkpoints])
      await this.index.account(incarnation, mark?.at.sequence ?? 0, connection);
    return found;
  }

  /** Reads the records appended to the journals since the last call. */
  private async readOn(found: Found): Promise<void> {
    for (const incarnation of await this.journals.incarnations()) {
      let at = found.read.get(incarnation) ?? JOURNAL_START;
      for await (const scanned of this.journals.scan(incarnation, { at, isFinal: false, foreignAborts: [] })) {
        at = scanned.next;
        found.records += 1;
        if (scanned.type !== "operation") continue;
        found.scanned.set(scanned.record.operation, toIndexed(scanned.record));
        for (const { path, revision } of scanned.record.changes) {
          found.paths.set(path, Math.min(revision, found.paths.get(path) ?? revision));
          found.recorded.set(path, scanned.record.operation);
        }
      }
      found.read.set(incarnation, at);
    }
  }

  /** The packed records that must be indexed before changes may resume. */
  private async packedRecords(): Promise<AsyncIterable<OperationRecord>> {
    return this.journals.packed.requests((await this.index.bounds.state()).nowMs - this.requestIdKeepMs);
  }

  /**
   * Indexes the operations of each path, newest first. That order is safe, because indexing an older revision never
   * moves the path's indexed head back.
   */
  private async indexPaths(paths: readonly [FilePath, number][], found: Found): Promise<void> {
    const batch: IndexedRecord[] = [];
    await eachOf(paths, this.parallel, async ([path, lowest]) => {
      for await (const { record, change } of this.chain(path, lowest, found)) {
        found.revisions += change.revision - change.baseRevision;
        if (batch.push({ ...record, changes: [change] }) >= BATCH) await this.index.reapply(batch.splice(0));
      }
    });
    if (batch.length > 0) await this.index.reapply(batch);
  }

  /**
   * Yields the committed operations of `path`, newest first. `lowest` is the path's oldest revision in the journals.
   * Below that revision, the walk stops at the first operation that may be packed.
   */
  private async *chain(path: FilePath, lowest: number, found: Found): AsyncGenerator<Announced> {
    const baton = await this.batons.probe(path, () => found.recorded.get(path));
    let operation = baton?.last ?? NO_OPERATION;
    // The operation that owns the baton has not finished, but it may already have committed. If so, start the chain at
    // that operation.
    if (baton && !isFinished(baton) && !isWaiting(baton) && (await this.resolver.hasCommitted(baton.owner))) {
      const record = await this.journals.find(baton.owner).catch(ignoreDamage);
      // An operation also takes the baton of a path on which it only checks a precondition. Skip it in that case.
      if (record && changeOf(record, path)) operation = baton.owner;
    }
    if (await this.leavesToPacks(path, operation, found)) return;
    let at: Announced | undefined = await this.heads.lastOf(path, operation);
    for (; at; at = this.scannedBase(at.change, found) ?? (await this.heads.before(at.change))) {
      yield at;
      const { baseRevision, baseOperation } = at.change;
      if (baseOperation === NO_OPERATION || (baseRevision < lowest && this.journals.packed.mayHave(baseOperation)))
        return;
      if (await this.leavesToPacks(path, baseOperation, found)) return;
    }
  }

  /**
   * Whether the walk can stop at `operation`, because a compaction has meanwhile made it the newest packed operation of
   * `path`. A bounded index does not need packed revisions, and reading them one by one would make the rebuild much
   * longer.
   */
  private async leavesToPacks(path: FilePath, operation: OperationId, found: Found): Promise<boolean> {
    const { packed } = this.journals;
    if (operation === NO_OPERATION || !packed.mayHave(operation)) return false;
    const head = await packed.headOf(path).catch(ignoreDamagedPack);
    if (head?.operation !== operation) return false;
    found.paths.set(path, head.revision + 1);
    return true;
  }

  /**
   * The previous change of the path, from the cache. Undefined if it may be packed by now, since retention may then
   * have removed it.
   */
  private scannedBase({ path, baseOperation, baseRevision }: IndexedChange, { scanned }: Found): Announced | undefined {
    const record = scanned.peek(baseOperation);
    const change = record?.changes.find((each) => each.path === path && each.revision === baseRevision);
    return record && change && !this.journals.packed.mayHave(baseOperation) ? { record, change } : undefined;
  }
}

/** Counts packed records, and those of their revisions that `indexPaths` has not counted already. */
function countPacked(found: Found, batch: readonly OperationRecord[]): void {
  for (const { path, revision, baseRevision } of batch.flatMap((record) => record.changes)) {
    const lowest = found.paths.get(path) ?? Number.POSITIVE_INFINITY;
    found.paths.set(path, lowest);
    found.records += 1;
    if (revision < lowest) found.revisions += revision - baseRevision;
  }
}

const rebuiltOf = ({ paths, revisions, read, records }: Found): RebuiltIndex => ({
  paths: paths.size,
  revisions,
  journals: read.size,
  records,
});
