import { isOperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PackedHead } from "../../storage/journal/packed.js";
import { type ListedPack, type Manifest, spanning } from "../manifest/manifest.js";
import { isPackDamage } from "../packs/failures.js";
import type { CoveredRange, PackedChange } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";

/** How many changes `RevisionAt` follows back from the path's newest change (its head) before it searches all packs. */
const STEPS_MAX = 3;
const PACKS_AT_FIRST = 2;

type RangeOfPack = CoveredRange & { readonly pack: ListedPack };

/**
 * Finds a path's newest revision as of a generation of the manifest, for reading a snapshot. A revision is "visible" if
 * it was packed in that generation or earlier.
 *
 * A path's revisions are packed in order (H12). So the answer is proven once a revision is visible and the next one is
 * not. The search first walks a few changes back from the head. It then reads which revision ranges each pack has,
 * starting with the packs nearest to the snapshot's time.
 *
 * If the answer may be a removed or lost revision, that revision's number is returned. The read then fails instead of
 * returning older data.
 */
export class RevisionAt {
  /**
   * Whether the search has skipped an unreadable pack. Compaction may just have replaced that pack, so the caller must
   * retry if the manifest has changed (H6).
   */
  hasMetDamage = false;
  /** The newest revision whose own record has shown it to be visible. */
  newestVisible = 0;

  constructor(
    private readonly packs: Packs,
    private readonly manifest: Manifest,
    private readonly path: FilePath,
    private readonly generation: number,
    /** About when that generation was current; undefined if that is not known. */
    private readonly timeOf: () => Promise<number | undefined>,
  ) {}

  /** 0 if the path had no revision then. */
  async from(head: PackedHead): Promise<number> {
    let at = head;
    for (let step = 0; step < STEPS_MAX && at.revision > 0; step++) {
      const found = await this.changeOf(at);
      if (!found) break;
      if (this.counts(found.generation)) return at.revision;
      const { baseOperation: operation, baseRevision: revision } = changeIn(found);
      at = { operation, revision };
    }
    return at.revision > 0 ? await this.search(at.revision) : 0;
  }

  private counts(generation = 0): boolean {
    return generation <= this.generation;
  }

  private async changeOf({ operation, revision }: PackedHead): Promise<PackedChange | undefined> {
    if (!isOperationId(operation)) return undefined;
    for (const pack of this.packs.hints.likeliest(this.manifest.packs, this.path, spanning(operation))) {
      const found = await this.changeAt(pack, revision);
      if (found) return found;
    }
    return undefined;
  }

  /** Revisions above `newest` are known to be too new. Reads packs in doubling batches until the answer is proven. */
  private async search(newest: number): Promise<number> {
    const waiting = this.nearestFirst((await this.timeOf()) ?? 0);
    const ranges: RangeOfPack[] = [];
    for (let count = PACKS_AT_FIRST; ; count *= 2) {
      for (const pack of waiting.splice(0, count))
        for (const range of (await this.unlessDamaged(this.packs.ranges(pack, this.path))) ?? [])
          if (range.first <= newest) ranges.push({ ...range, pack });
      const { revision, isProven } = await this.among(ranges, newest);
      if (waiting.length === 0 || (isProven && !this.hasMetDamage)) return revision;
    }
  }

  /**
   * The packs with changes from about the time of the snapshot come first. A wrong clock only makes the search longer.
   */
  private nearestFirst(timeMs: number): ListedPack[] {
    const { packs } = this.manifest;
    const distanceMs = ({ times }: ListedPack): number =>
      times ? Math.max(0, times.earliestMs - timeMs, timeMs - times.latestMs) : Number.MAX_SAFE_INTEGER;
    return this.packs.hints
      .candidates(packs, this.path)
      .toSorted((left, right) => distanceMs(left) - distanceMs(right));
  }

  /** The answer from `ranges` alone. It is proven if that revision is visible and its direct successor is not. */
  private async among(ranges: RangeOfPack[], newest: number): Promise<{ revision: number; isProven: boolean }> {
    let later = newest + 1;
    for (const { first, last, isRemoved, firstGeneration, pack } of ranges.sort((a, b) => b.first - a.first)) {
      const oldest = isRemoved ? undefined : await this.changeAt(pack, first);
      // Treat an unreadable range as lost.
      if (!isRemoved && !oldest) continue;
      if (!this.counts(oldest ? oldest.generation : firstGeneration)) {
        later = first;
        continue;
      }
      const found = oldest ? await this.newestIn(pack, changeIn(oldest).revision, Math.min(last, newest)) : last;
      if (found < last) return { revision: found, isProven: true };
      // This whole range is visible, and `later` is the oldest revision known not to be. Any revisions in between are
      // lost or in packs not read yet, and may be visible too. So `later - 1` is proven only if there are none.
      return { revision: later - 1, isProven: later - 1 <= last };
    }
    return { revision: later - 1, isProven: later === 1 };
  }

  /** Binary search for the newest revision visible in the generation. `first` is known to be visible. */
  private async newestIn(pack: ListedPack, first: number, last: number): Promise<number> {
    let low = first;
    let high = last;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      const found = await this.changeAt(pack, middle);
      if (!found) return middle;
      if (this.counts(found.generation)) low = changeIn(found).revision;
      else high = changeIn(found).baseRevision;
    }
    return low;
  }

  private async changeAt(pack: ListedPack, revision: number): Promise<PackedChange | undefined> {
    const found = await this.unlessDamaged(this.packs.find(pack, this.path, { revision }));
    if (found && this.counts(found.generation))
      this.newestVisible = Math.max(this.newestVisible, changeIn(found).revision);
    return found;
  }

  private async unlessDamaged<T>(read: Promise<T>): Promise<T | undefined> {
    try {
      return await read;
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      this.hasMetDamage = true;
      return undefined;
    }
  }
}
