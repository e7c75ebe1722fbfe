// Limits the memory of the index in Redis. A revision is *packed* once compaction has moved it from a journal into a
// pack file, and only then may Redis drop it. A *trim* evicts packed revisions, and a *refill* loads them again. A trim
// pages through *chunks*, which are runs of consecutive revisions of one path, oldest first.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { batchesOf } from "../../model/async/each.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { Packed } from "../../storage/journal/packed.js";
import type { IndexedRange } from "../redis/bounds.js";
import type { Index } from "../redis/index.js";

const PAGE = 256;
const RELEASED_MAX = 32;
/**
 * A trim gives up after this many consecutive pages with nothing to evict. Later pages are newer, and so even less
 * likely to be packed.
 */
const EMPTY_PAGES_MAX = 4;
/** A trim and a refill aim at this share of the budget, so that the next change does not begin another trim. */
const FILLED_SHARE = 0.9;
/** How long a replica's claim (its exclusive right to trim or refill) lasts. Another replica may then take over. */
const CLAIM_MS = 5_000;

/**
 * Keeps the memory of a bounded index near `indexBytesMax`. Above it, revisions that are in packs are evicted, oldest
 * first (a trim). After a rebuild they are loaded again, newest first (a refill). Revisions that are only in journals
 * are never evicted, so the index may exceed the budget until the next compaction.
 */
export class IndexBudget {
  private readonly id = randomUUID();
  /**
   * The manifest generation in which a trim found nothing more to evict. Only a new generation can pack more revisions,
   * so no trim runs until then.
   */
  private spent: number | undefined;

  constructor(
    private readonly index: Index,
    private readonly packed: Packed,
    /** Makes the manifest durable, and returns its generation. */
    private readonly durable: () => Promise<number>,
    private readonly limits: { readonly indexBytesMax: number },
    /**
     * Returns true if the volume has no history of `path`, so that the path's index entries are stale. If this function
     * is omitted, stale entries are never evicted.
     */
    private readonly isUnknown?: (path: FilePath) => Promise<boolean>,
  ) {}

  private get targetBytes(): number {
    return this.limits.indexBytesMax * FILLED_SHARE;
  }

  /** Runs one round of background maintenance, which refills or trims as needed. An idle round costs one Redis call. */
  async maintain(signal?: AbortSignal): Promise<void> {
    const { built, sizeBytes, needsRefill } = await this.index.bounds.state();
    if (built === undefined || sizeBytes === undefined) return;
    if (needsRefill) {
      const goesOn = async (tookMs: number): Promise<boolean> => {
        // Sleep as long as the last batch took, so that the refill leaves half of the time to foreground changes.
        if (tookMs > 0) await sleep(tookMs);
        return !signal?.aborted && (await this.claim());
      };
      if (await goesOn(0)) await this.refill(() => undefined, goesOn);
    }
    if (sizeBytes > this.limits.indexBytesMax) await this.trim(signal);
  }

  private claim(): Promise<boolean> {
    return this.index.bounds.claim(this.id, CLAIM_MS);
  }

  private async trim(signal: AbortSignal | undefined): Promise<void> {
    const { bounds, coverage } = this.index;
    if ((await this.packed.refresh()) === this.spent || !(await this.claim())) return;
    // Make the manifest durable before evicting. Otherwise a power cut could undo the compaction, and an evicted path
    // would be listed neither in Redis nor in the packs.
    const durable = await this.durable();
    // Do not trim while a replica has yet to index revisions that are already packed. It could index a revision again
    // after the eviction, and watchers would be notified twice.
    if (await coverage.isAnyBehind()) return;
    for (let offset = 0, empty = 0; empty < EMPTY_PAGES_MAX; ) {
      const page = await bounds.oldest(offset, PAGE);
      if (page.length === 0) break;
      const chunks = page.filter((each) => each !== undefined);
      const { generation, floors } = await coverage.floorsOf(chunks.map(({ path }) => path));
      if (generation !== durable || signal?.aborted || !(await this.claim())) return;
      const going = chunks.map((each) => ({ ...each, last: Math.min(each.last, floors.get(each.path) ?? 0) }));
      const released = await this.release(going.filter(({ first, last }) => Math.max(1, first) <= last));
      const sizeBytes = (await this.releaseLeftOvers(chunks.filter(({ path }) => !floors.get(path)))) ?? released;
      if (sizeBytes !== undefined && sizeBytes <= this.targetBytes) return;
      empty = sizeBytes === undefined ? empty + 1 : 0;
      // Eviction has shifted the list. Advance the offset only by the chunks of this page that are still there.
      const asked = new Set(page.map(nameOf));
      offset += (await bounds.oldest(offset, page.length)).filter((each) => asked.has(nameOf(each))).length;
    }
    this.spent = durable;
  }

  /**
   * Evicts the chunks of paths whose history was removed from the volume. Such chunks can reappear in the index when
   * Redis loses recent writes, or when a refill reads a pack that is being replaced. They will never be packed, so a
   * few pages of them would end every trim early. Stops at the first path that still has a history, since later chunks
   * are newer.
   */
  private async releaseLeftOvers(unpacked: readonly IndexedRange[]): Promise<number | undefined> {
    const { isUnknown } = this;
    if (!isUnknown) return undefined;
    let sizeBytes: number | undefined;
    for (const chunk of unpacked) {
      const left = await this.index.bounds.releaseIf(chunk, () => isUnknown(chunk.path));
      if (left === undefined) break;
      sizeBytes = left;
    }
    return sizeBytes;
  }

  /** Evicts a few ranges at a time, so that the size does not fall far below a small budget. */
  private async release(ranges: IndexedRange[]): Promise<number | undefined> {
    let sizeBytes: number | undefined;
    while (ranges.length > 0 && (sizeBytes ?? Number.POSITIVE_INFINITY) > this.targetBytes)
      sizeBytes = await this.index.bounds.release(ranges.splice(0, RELEASED_MAX));
    return sizeBytes;
  }

  /** Indexes packed revisions until the budget is used. `goesOn` is asked after each batch. */
  async refill(
    onBatch: (batch: readonly OperationRecord[]) => void,
    goesOn: (tookMs: number) => Promise<boolean> = async () => true,
  ): Promise<void> {
    const { bounds, coverage } = this.index;
    const first = await bounds.state();
    let { sizeBytes = Number.POSITIVE_INFINITY } = first;
    let startMs = performance.now();
    for await (const batch of batchesOf(this.packed.newest(), PAGE)) {
      if (sizeBytes >= this.targetBytes) break;
      // `cover` indexes the packed changes that their replicas never sent to Redis, and notifies watchers of them. It
      // must run first: watchers are notified only when a revision is first indexed, and `reapply` indexes without
      // notifying.
      await coverage.cover();
      await this.index.reapply(batch);
      onBatch(batch);
      const state = await bounds.state();
      if (state.built !== first.built || !(await goesOn(performance.now() - startMs))) return;
      sizeBytes = state.sizeBytes ?? Number.POSITIVE_INFINITY;
      startMs = performance.now();
    }
    this.spent = undefined;
    await bounds.refilled();
  }
}

const nameOf = (chunk: IndexedRange | undefined): string => `${chunk?.first} ${chunk?.path}`;
