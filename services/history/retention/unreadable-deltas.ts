import { DELTA_CONTENT_BYTES_MIN } from "../../model/delta.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { numberOf } from "../manifest/manifests.js";
import { isPackDamage } from "../packs/failures.js";
import type { Throttle } from "../packs/throttle.js";
import { type ExpiredChange, lifetimesOf, packedPath } from "./retention.js";

/**
 * Protects the revisions that deltas in a missing or unreadable pack may use as their bases. The pack may be restored
 * from a backup, and its deltas would be useless without those bases (I19).
 *
 * Only the pack itself says which bases it needs, and they can be in any path. So retention keeps every change that
 * could be a base and is not newer than the pack. All other changes expire as usual (I18).
 */
export class UnreadableDeltas {
  /** By pack name: whether the pack is unreadable. */
  private readonly probed = new Map<string, Promise<boolean>>();
  private readonly hiding = new WeakMap<Manifest, ListedPack[]>();

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Those of `changes` that may be delta bases of an unreadable pack. */
  async basesAmong(manifest: Manifest, changes: readonly ExpiredChange[]): Promise<Set<ExpiredChange>> {
    // The size below which a content is not used as a delta base. That is DELTA_CONTENT_BYTES_MIN for captures and
    // large transactions, and `inlineBytesMax + 1` for journaled changes. Either may have written the pack, so take the
    // lower.
    const bytesMin = Math.min(DELTA_CONTENT_BYTES_MIN, this.dependencies.limits.inlineBytesMax + 1);
    const large = changes.filter(({ sizeBytes, mayBeDeltaBase }) => mayBeDeltaBase || sizeBytes >= bytesMin);
    const packs = large.length > 0 ? await this.hidingIn(manifest) : [];
    // Keep the changes that are not newer than an unreadable pack. A pack named after generation n entered the manifest
    // in generation n + 1.
    return new Set(large.filter(({ generation }) => packs.some(({ name }) => generation <= numberOf(name) + 1)));
  }

  /** Whether any revision of a deleted path may be a delta base of an unreadable pack. */
  async mayNeed(manifest: Manifest, head: HeadEntry, throttle: Throttle): Promise<boolean> {
    if ((await this.hidingIn(manifest)).length === 0) return false;
    const { ranges } = await packedPath(this.dependencies, manifest, head.path, head, throttle);
    return (await this.basesAmong(manifest, lifetimesOf({ isCaptured: false }, head.path, ranges))).size > 0;
  }

  private async hidingIn(manifest: Manifest): Promise<ListedPack[]> {
    const known = this.hiding.get(manifest);
    if (known) return known;
    const packs = [];
    for (const pack of manifest.packs) if (pack.hasLoans !== false && (await this.hides(pack))) packs.push(pack);
    this.hiding.set(manifest, packs);
    return packs;
  }

  private hides(pack: ListedPack): Promise<boolean> {
    const probed = this.probed.get(pack.name) ?? this.probe(pack);
    this.probed.set(pack.name, probed);
    return probed;
  }

  private async probe(pack: ListedPack): Promise<boolean> {
    const { packs, manifests } = this.dependencies.archive;
    try {
      await packs.fresh().file(pack);
      return false;
    } catch (error) {
      // The pack was replaced, not lost. Its successor lists its deltas.
      if (!(await manifests.current()).manifest.packs.some(({ name }) => name === pack.name)) return false;
      if (!isPackDamage(error)) throw error;
      return true;
    }
  }
}
