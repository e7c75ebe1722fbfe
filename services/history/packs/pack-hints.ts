import type { FilePath } from "../../model/path.js";
import { BlockKind } from "./block.js";
import { BY_PATH } from "./key-order.js";
import type { PackRef } from "./pack.js";
import type { PackFile } from "./pack-file.js";

const RECENT_MAX = 4;

/**
 * Remembers which range of paths each opened pack covers, and which packs had the latest hits. Storing a large tree
 * produces hundreds of packs with one range each, and a lookup should not search them all. The ranges cannot be kept in
 * the manifest, because that is not encrypted and would reveal path names.
 */
export class PackHints {
  /** The first and the last path, as key prefixes, of each opened pack that is sorted by path. */
  private readonly ranges = new WeakMap<PackRef, { readonly first: string; readonly last: string }>();
  private recent: readonly string[] = [];

  /** Records the path range of a pack. `file` must not be a salvaged pack, whose list of blocks may be incomplete. */
  noteOpened(ref: PackRef, file: PackFile): void {
    if (file.order !== BY_PATH || this.ranges.has(ref)) return;
    const blocks = file.blocksOf(BlockKind.revisions);
    const first = BY_PATH.prefixIn(blocks[0]?.firstKey ?? "");
    const last = BY_PATH.prefixIn(blocks.at(-1)?.lastKey ?? "");
    this.ranges.set(ref, { first, last });
  }

  noteHit({ name }: PackRef): void {
    if (this.recent.at(-1) !== name)
      this.recent = [...this.recent.filter((each) => each !== name), name].slice(-RECENT_MAX);
  }

  /** Leaves out the packs that are known to have nothing of `path`. */
  candidates<Ref extends PackRef>(refs: readonly Ref[], path: FilePath): Ref[] {
    const prefix = BY_PATH.prefixOf(path);
    return refs.filter((ref) => {
      const range = this.ranges.get(ref);
      return !range || (range.first <= prefix && prefix <= range.last);
    });
  }

  /** The same, for a lookup that ends at its first hit. The packs with the latest hits come first. */
  likeliest<Ref extends PackRef>(refs: readonly Ref[], path: FilePath): Ref[] {
    const rank = ({ name }: Ref): number => this.recent.lastIndexOf(name);
    const candidates = this.candidates(refs, path);
    return candidates.length > 2 ? candidates.sort((left, right) => rank(right) - rank(left)) : candidates;
  }
}
