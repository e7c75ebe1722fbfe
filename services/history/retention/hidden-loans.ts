import { allows } from "../../old-formats/capabilities.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { isPackDamage } from "../packs/failures.js";
import type { Expired, Stretch } from "./retention.js";

/**
 * The loans of packs that are missing or do not open. Such a pack may come back from a backup, and is useless without its
 * lenders (I19). Nothing says which those are, but an append, patch, move or chmod borrows from the last kept change
 * before it. So that one stays, and retention goes on for all others (I18).
 */
export class HiddenLoans {
  /** By name: whether a pack hides its loans. */
  private readonly probed = new Map<string, Promise<boolean>>();

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Those of the expired changes of one path that such a pack may borrow from. */
  async lendersAmong(manifest: Manifest, expired: readonly Expired[], stretches: readonly Stretch[]) {
    const lenders = new Set<Expired>();
    const large = expired.filter(({ sizeBytes }) => sizeBytes > this.dependencies.limits.inlineBytesMax);
    if (!allows(manifest, "loans") || large.length === 0) return lenders;
    const byFirst = new Map(stretches.map((each) => [each.first, each]));
    const borrowing = manifest.packs.filter(({ hasLoans }) => hasLoans !== false);
    for (const change of large) {
      let next = byFirst.get(change.last + 1);
      while (next && !next.pack) next = byFirst.get(next.last + 1);
      if (next?.pack === change.pack) continue;
      // A cache may still tell what a missing pack has.
      for (const pack of borrowing.filter(({ name }) => !next || name === next.pack))
        if (await this.hides(pack)) lenders.add(change);
    }
    return lenders;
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
      // The successor of a pack that was replaced tells its loans.
      if (!(await manifests.current()).manifest.packs.some(({ name }) => name === pack.name)) return false;
      if (!isPackDamage(error)) throw error;
      return true;
    }
  }
}
