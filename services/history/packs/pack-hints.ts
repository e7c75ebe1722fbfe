import type { FilePath } from "../../model/paths/path.js";
import { BlockKind } from "./block.js";
import { BY_PATH } from "./key-order.js";
import type { PackRef } from "./pack.js";
import type { PackFile } from "./pack-file.js";

const RECENT_MAX = 4;
/** Keys are Latin-1 strings, so this character sorts after each of them. */
const AFTER_ALL_KEYS = "\u0100";

/** A range of paths, as key prefixes. It includes `start`, and excludes `end`. */
interface PrefixRange {
  readonly start: string;
  readonly end: string;
}

/**
 * Remembers which range of paths each opened pack covers, and which packs had the latest hits. Storing a large tree
 * produces hundreds of packs with one range each, and a lookup should not search them all. The ranges cannot be kept in
 * the manifest, because that is not encrypted and would reveal path names.
 */
export class PackHints {
  /** The path range of each opened pack that is sorted by path. */
  private readonly ranges = new WeakMap<PackRef, PrefixRange>();
  /** For each list of packs: the last result of `candidates`, and the range of paths that have the same result. */
  private lastResults = new WeakMap<readonly PackRef[], PrefixRange & { readonly found: readonly PackRef[] }>();
  private recent: readonly string[] = [];

  /** Records the path range of a pack. `file` must not be a salvaged pack, whose list of blocks may be incomplete. */
  noteOpened(ref: PackRef, file: PackFile): void {
    if (file.order !== BY_PATH || this.ranges.has(ref)) return;
    const blocks = file.blocksOf(BlockKind.revisions);
    const first = BY_PATH.prefixIn(blocks[0]?.firstKey ?? "");
    const last = BY_PATH.prefixIn(blocks.at(-1)?.lastKey ?? "");
    this.ranges.set(ref, { start: first, end: `${last}\0` });
    this.lastResults = new WeakMap();
  }

  noteHit({ name }: PackRef): void {
    if (this.recent.at(-1) !== name)
      this.recent = [...this.recent.filter((each) => each !== name), name].slice(-RECENT_MAX);
  }

  /**
   * Leaves out the packs that are known to have nothing of `path`. Pass the manifest's own list: the last result is
   * cached for each list, so a walk in path order scans the list only when it enters or leaves the range of a pack.
   */
  candidates<Ref extends PackRef>(refs: readonly Ref[], path: FilePath): readonly Ref[] {
    const prefix = BY_PATH.prefixOf(path);
    const cached = this.lastResults.get(refs);
    if (cached && cached.start <= prefix && prefix < cached.end) return cached.found as readonly Ref[];
    let [start, end] = ["", AFTER_ALL_KEYS];
    const narrow = (bound: string): void => {
      if (start < bound && bound <= prefix) start = bound;
      if (prefix < bound && bound < end) end = bound;
    };
    const found = refs.filter((ref) => {
      const range = this.ranges.get(ref);
      if (!range) return true;
      narrow(range.start);
      narrow(range.end);
      return range.start <= prefix && prefix < range.end;
    });
    this.lastResults.set(refs, { start, end, found });
    return found;
  }

  /** The candidates that pass `filter`, for a lookup that ends at its first hit. Those with recent hits come first. */
  likeliest<Ref extends PackRef>(refs: readonly Ref[], path: FilePath, filter = (_: Ref) => true): Ref[] {
    const rank = ({ name }: Ref): number => this.recent.lastIndexOf(name);
    const candidates = this.candidates(refs, path).filter(filter);
    return candidates.length > 2 ? candidates.sort((left, right) => rank(right) - rank(left)) : candidates;
  }
}
