import { isOperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { PackedHead } from "../../storage/journal/packed.js";
import { type ListedPack, type Manifest, packsOf } from "../manifest/manifest.js";
import { isPackDamage } from "../packs/failures.js";
import type { CoveredRange, PackedChange } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";

/** How many changes it follows from the head, before it searches the packs. */
const STEPS_MAX = 3;
const PACKS_AT_FIRST = 2;

type RangeOfPack = CoveredRange & { readonly pack: ListedPack };

/**
 * Finds the number of the newest revision of a path that a manifest of some generation had. Generations never fall along
 * the changes of a path (H12). Where the answer may be a removed or a lost revision, it is the number of such a one, so
 * that a reader fails and never gets an older revision in its place.
 */
export class RevisionAt {
  /** Whether damage has decided the answer. It counts only if the packs are still the same (H6). */
  hasMetDamage = false;

  constructor(
    private readonly packs: Packs,
    private readonly manifest: Manifest,
    private readonly path: FilePath,
    private readonly generation: number,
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
    const packs = isOperationId(operation) ? packsOf(this.manifest, operation) : [];
    for (const pack of this.packs.hints.likeliest(packs, this.path)) {
      const found = await this.unlessDamaged(this.packs.find(pack, this.path, { revision }));
      if (found) return found;
    }
    return undefined;
  }

  /** All revisions above `newest` are later. It asks more and more packs, until those prove the answer. */
  private async search(newest: number): Promise<number> {
    const waiting = this.nearestFirst();
    const ranges: RangeOfPack[] = [];
    for (let count = PACKS_AT_FIRST; ; count *= 2) {
      for (const pack of waiting.splice(0, count))
        for (const range of (await this.unlessDamaged(this.packs.ranges(pack, this.path))) ?? [])
          if (range.first <= newest) ranges.push({ ...range, pack });
      const { revision, isProven } = await this.among(ranges, newest);
      if (waiting.length === 0 || (isProven && !this.hasMetDamage)) return revision;
    }
  }

  /** The packs with changes from about the time of the snapshot come first. A wrong clock only makes the search longer. */
  private nearestFirst(): ListedPack[] {
    const { packs, snapshots } = this.manifest;
    const timeMs = snapshots?.find(({ generation }) => generation === this.generation)?.timeMs ?? 0;
    const distanceMs = ({ times }: ListedPack): number =>
      times ? Math.max(0, times.earliestMs - timeMs, timeMs - times.latestMs) : Number.MAX_SAFE_INTEGER;
    return this.packs.hints.candidates(packs, this.path).sort((left, right) => distanceMs(left) - distanceMs(right));
  }

  /** The answer if no other pack has the path. It is proven if the revision counts, and the very next one is later. */
  private async among(ranges: RangeOfPack[], newest: number): Promise<{ revision: number; isProven: boolean }> {
    let later = newest + 1;
    for (const { first, last, isRemoved, firstGeneration, pack } of ranges.sort((a, b) => b.first - a.first)) {
      const oldest = isRemoved ? undefined : await this.changeAt(pack, first);
      // A range that does not read tells nothing, and is lost like one that no pack has.
      if (!isRemoved && !oldest) continue;
      if (!this.counts(oldest ? oldest.generation : firstGeneration)) {
        later = first;
        continue;
      }
      const found = oldest ? await this.newestIn(pack, changeIn(oldest).revision, Math.min(last, newest)) : last;
      if (found < last) return { revision: found, isProven: true };
      // Revisions between this range and the later one are lost, and may have counted.
      return { revision: later - 1, isProven: later - 1 <= last };
    }
    return { revision: later - 1, isProven: later === 1 };
  }

  /** The revision `first` counts. */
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

  private changeAt(pack: ListedPack, revision: number): Promise<PackedChange | undefined> {
    return this.unlessDamaged(this.packs.find(pack, this.path, { revision }));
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
