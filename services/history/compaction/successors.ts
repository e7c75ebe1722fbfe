import type { ListedPack } from "../manifest/manifest.js";

/** By name: what has become of the packs that were written anew out of turn, because they borrow from another. */
export class Successors extends Map<string, ListedPack> {
  latest(packs: Iterable<ListedPack>): ListedPack[] {
    return [...this.latestOf(packs)];
  }

  /** Looks each pack up when its turn comes. */
  *latestOf(packs: Iterable<ListedPack>): Generator<ListedPack> {
    for (let pack of packs) {
      while (this.has(pack.name)) pack = this.get(pack.name)!;
      yield pack;
    }
  }
}
