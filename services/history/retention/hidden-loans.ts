import { LENT_BYTES_MIN } from "../../model/loan.js";
import type { FilePath } from "../../model/path.js";
import { allows } from "../../old-formats/capabilities.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { ignorePackDamage, isPackDamage } from "../packs/failures.js";
import { isBorrowed } from "../packs/pack.js";
import { Layouts } from "../store/layouts.js";
import type { Expired, Stretch } from "./retention.js";

/**
 * The loans of packs that are missing or do not open. Such a pack may come back from a backup, and is useless without its
 * lenders (I19). Nothing says which those are, but an append, patch, move or chmod borrows from the last kept change
 * before it. A write or a capture borrows from that one or from one of its lenders. So those stay, and retention goes on for
 * all others (I18).
 */
export class HiddenLoans {
  /** By name: whether a pack hides its loans. */
  private readonly probed = new Map<string, Promise<boolean>>();

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Those of the expired changes of one path that such a pack may borrow from. */
  async lendersAmong(manifest: Manifest, expired: readonly Expired[], stretches: readonly Stretch[]) {
    const lenders = new Set<Expired>();
    // Captures and large transactions borrow from smaller files than journals do.
    const bytesMin = Math.min(LENT_BYTES_MIN, this.dependencies.limits.inlineBytesMax + 1);
    const large = expired.filter(({ sizeBytes }) => sizeBytes >= bytesMin);
    if (!allows(manifest, "loans") || large.length === 0) return lenders;
    const byFirst = new Map(stretches.map((each) => [each.first, each]));
    const borrowing = manifest.packs.filter(({ hasLoans }) => hasLoans !== false);
    const isLarge = ({ pack, sizeBytes }: Stretch) => pack && sizeBytes >= bytesMin;
    const byLast = new Map(
      large.flatMap((each) => [each.first, each.last].map((revision) => [revision, each] as const)),
    );
    const { path } = large[0]!;
    for (const change of stretches.filter(isLarge)) {
      let next = byFirst.get(change.last + 1);
      while (next && !next.pack) next = byFirst.get(next.last + 1);
      if (next?.pack === change.pack) continue;
      // A cache may still tell what a missing pack has.
      let isHidden = false;
      for (const pack of borrowing.filter(({ name }) => !next || name === next.pack))
        isHidden ||= await this.hides(pack);
      for (const revision of isHidden ? await this.withLenders(manifest, path, change) : [])
        if (byLast.has(revision)) lenders.add(byLast.get(revision)!);
    }
    return lenders;
  }

  /** The last revision of a change, and those of its path that this one borrows from. */
  private async withLenders(manifest: Manifest, path: FilePath, { pack, last }: Stretch): Promise<number[]> {
    const { packs } = this.dependencies.archive;
    const holder = manifest.packs.find(({ name }) => name === pack);
    const found = holder && (await packs.find(holder, path, { revision: last }).catch(ignorePackDamage));
    const { lenders = [] } = found && isBorrowed(found.body) ? await new Layouts(packs, manifest).of(found.body) : {};
    return [last, ...lenders.flatMap((each) => (each.path === path ? each.revision : []))];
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
