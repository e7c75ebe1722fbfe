// Compaction moves journal records into packs, and each compaction starts a new *generation* of the manifest. A
// *receipt* is the packed record of an operation, with its request id. A *bounded* index in Redis may evict packed
// revisions. A journal's *watermark* is the sequence number up to which it is indexed.

import { IndexUnavailableError } from "../../errors/index.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { SingleFlight } from "../../model/async/serial.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import { ownedId, type RequestName } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { ignoreDamagedPack, type Packed } from "../../storage/journal/packed.js";
import type { Announced, Bounds } from "./bounds.js";
import type { LookUpResult } from "./look-ups.js";

/**
 * The most receipts that are sorted by revision and indexed in one batch. This is about the largest backlog of
 * unindexed records that a replica can have.
 */
const RECEIPTS_MAX = 10_000;
/** The most attempts at a step that a concurrent compaction can invalidate. */
const ATTEMPTS_MAX = 16;
const PARALLEL = 8;

/** The part of `Index` that is used here. It is declared apart, because `Index` also calls `IndexCoverage`. */
interface CoveredIndex {
  readonly bounds: Bounds;
  readonly connection: number;
  lookUp(request: string, paths: readonly FilePath[]): Promise<LookUpResult>;
  watermark(incarnation: IncarnationId): Promise<number>;
  account(incarnation: IncarnationId, sequence: number, connection: number): Promise<void>;
  reapply(records: readonly OperationRecord[]): Promise<void>;
  applyPacked(receipts: readonly OperationRecord[]): Promise<void>;
}

/**
 * Keeps retries idempotent although a bounded index evicts packed revisions (I5).
 *
 * To detect a repeated request id, a change walks back through its path's records until it reaches the indexed head. If
 * that head was evicted, the walk would read the whole history. Instead it stops at the first packed record, since all
 * older records are packed too. That is safe only if Redis *covers* the manifest's generation, which means that Redis
 * has the request id of every record packed in it.
 *
 * To cover a generation, a replica indexes the receipts between each journal's watermark and its packed position, and
 * then stores the generation in Redis. Each look-up returns that number, so if Redis loses recent writes, the number is
 * rolled back together with the ids.
 */
export class IndexCoverage {
  private readonly covering = new SingleFlight<number>();
  /**
   * Maps a look-up result whose covered generation was unusable to the look-up that replaces it. All paths of a
   * transaction start with the same result, so `endAt` asks Redis again only once for all of them.
   */
  private readonly repeated = new WeakMap<LookUpResult, Promise<LookUpResult>>();

  constructor(
    private readonly index: CoveredIndex,
    private readonly packed: Packed,
  ) {}

  /** Makes Redis cover the manifest, unless the index is missing, and returns its generation. */
  cover(): Promise<number> {
    return this.covering.run(() => this.coverNow());
  }

  private async coverNow(): Promise<number> {
    const { index, packed } = this;
    const { connection } = index;
    const generation = await packed.refresh();
    const covered = (await index.bounds.covered()) ?? -1;
    if (covered === generation) return generation;
    // Large transactions are in no journal, so no watermark shows whether they are indexed. So index all that were
    // committed after the covered generation.
    for await (const receipt of packed.largeSince(covered > generation ? 0 : covered))
      await index.reapply([{ ...receipt, changes: [] }]);
    await eachOf(packed.incarnations(), PARALLEL, async (incarnation) => {
      const mark = packed.markOf(incarnation);
      const watermark = await index.watermark(incarnation);
      if (!mark || watermark >= mark.at.sequence) return; // the usual case: already indexed
      for await (const receipts of batchesOf(packed.since(incarnation, watermark), RECEIPTS_MAX))
        await index.applyPacked(receipts.map(({ record }) => record));
      if (mark.isFinal) await index.account(incarnation, mark.at.sequence, connection);
    });
    if (index.connection !== connection) throw new IndexUnavailableError();
    await index.bounds.cover(generation);
    return generation;
  }

  /** Whether a replica that may still be running has packed records that it has not yet sent to the index. */
  async isAnyBehind(): Promise<boolean> {
    for (const incarnation of this.packed.incarnations()) {
      if (this.packed.markOf(incarnation)?.isFinal) continue;
      for await (const _ of this.packed.since(incarnation, await this.index.watermark(incarnation))) return true;
    }
    return false;
  }

  /** The newest packed revision of each path, in a generation that Redis covers. */
  async floorsOf(paths: Iterable<FilePath>): Promise<{ generation: number; floors: Map<FilePath, number> }> {
    const floors = new Map<FilePath, number>();
    // If damage hides a path's newest packed revision, use 0, as if nothing were packed. That is safe: callers then
    // evict nothing of the path, and skip none of its records.
    await eachOf(new Set(paths), PARALLEL, async (path) => {
      floors.set(path, (await this.packed.headOf(path).catch(ignoreDamagedPack))?.revision ?? 0);
    });
    const { generation: read } = this.packed;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const generation = await this.cover();
      if (generation >= read) return { generation, floors };
    }
    throw new IndexUnavailableError();
  }

  /** The newest packed revision of `path`. The index need not contain that revision or older ones. */
  async floorOf(path: FilePath): Promise<number> {
    await this.packed.refresh();
    return (await this.floorsOf([path])).floors.get(path) ?? 0;
  }

  /**
   * Advances the indexed heads to `changes` whose earlier revisions are missing from Redis, if those revisions are
   * packed.
   */
  async bridge(changes: readonly Announced[]): Promise<void> {
    await this.packed.refresh();
    const { generation, floors } = await this.floorsOf(changes.map(({ change }) => change.path));
    await this.index.bounds.bridge(changes, floors, generation);
  }

  /**
   * Decides whether the backward search for `request` can stop at the given record, which it can if the record is
   * packed. Returns undefined if the search must continue. Otherwise the result has Redis's answer for all packed
   * records: `earlier` is the operation that already executed the request, if any. `known` is the look-up made before
   * the search.
   */
  async endAt(
    { record, change }: Announced,
    request: RequestName,
    known: LookUpResult,
  ): Promise<{ readonly earlier: OperationId | undefined } | undefined> {
    const { packed } = this;
    if ((known.covered ?? 0) > packed.generation) await packed.refresh();
    if (!packed.mayHave(record.operation)) return undefined;
    const head = await packed.headOf(change.path).catch(ignoreDamagedPack);
    if (!head || head.revision < change.revision) return undefined;
    const { generation } = packed;
    let answer = known;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      // Trust the answer only if Redis covers the generation that was just read. Also reject a `covered` above the
      // volume's current generation: the volume was then rolled back by a power cut or a restore, so the number refers
      // to other packs.
      const { covered = -1, earlier } = answer;
      if (generation <= covered && covered <= packed.generation) return { earlier };
      const next = this.repeated.get(answer) ?? this.askAgain(request);
      this.repeated.set(answer, next);
      answer = await next;
    }
    throw new IndexUnavailableError();
  }

  private async askAgain({ identity, requestId }: RequestName): Promise<LookUpResult> {
    await this.cover();
    return await this.index.lookUp(ownedId(identity, requestId), []);
  }

  /** Up to `count` paths with packed revisions below `tree`, after `after` in byte order. Reloads the manifest. */
  async packedPaths(tree: string, after: string, count: number): Promise<FilePath[]> {
    await this.packed.refresh();
    const paths: FilePath[] = [];
    for await (const { path } of this.packed.headsIn(tree, after))
      if (path !== tree && paths.push(path) >= count) break;
    return paths;
  }
}
