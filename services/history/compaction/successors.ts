import type { ListedPack } from "../manifest/manifest.js";

/** Maps the name of a pack to its replacement, for packs that were rewritten early to rebase their deltas. */
export class Successors extends Map<string, ListedPack> {
  latest(packs: Iterable<ListedPack>): ListedPack[] {
    return [...this.latestOf(packs)];
  }

  /** Resolves each pack lazily, so replacements made during the iteration are seen. */
  *latestOf(packs: Iterable<ListedPack>): Generator<ListedPack> {
    for (let pack of packs) {
      while (this.has(pack.name)) pack = this.get(pack.name)!;
      yield pack;
    }
  }
}
