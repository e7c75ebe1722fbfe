import { type FilePath, isBelow, treesAbove } from "../../model/paths/path.js";
import type { KeptTreeLease } from "./kept-tree-lease.js";
import { conflict, subtreeTarget, type Target } from "./target.js";

type Tree = FilePath | "";

/** The most tree leases that a replica holds or asks for at once. Each costs periodic renewals. */
const OUT_MAX = 64;
/** The most trees for which a replica remembers whether other replicas write there, too. */
const KNOWN_MAX = 1024;

/** The trees that `path` lies in, the whole volume first. */
const treesOver = (path: FilePath): Tree[] => treesAbove(path).reverse();

/** The trees that all of `paths` lie in. */
const treesOverAll = (paths: readonly FilePath[]): Tree[] =>
  treesOver(paths[0] as FilePath).filter((tree) => paths.every((path) => isBelow(path, tree)));

/**
 * Chooses the directory trees that a replica leases as a whole. Within such a tree, the replica grants subleases on
 * single paths locally, without a round trip to Redis. It aims for the widest tree in which no other replica writes,
 * starting with the whole volume. If another replica wants that tree, it tries one directory level deeper, toward the
 * path that it changes.
 */
export class KeptTrees {
  private readonly known = new Map<Tree, KeptTreeLease>();
  /** The leases that were asked for. Some may have ended since; `out` removes those. */
  private readonly tried = new Set<KeptTreeLease>();
  private readonly whole: KeptTreeLease;

  constructor(private readonly leaseOn: (tree: Tree) => KeptTreeLease) {
    this.whole = leaseOn("");
  }

  /** The leases that are held or asked for. */
  get out(): KeptTreeLease[] {
    for (const lease of this.tried) if (!lease.isOut) this.tried.delete(lease);
    return [...this.tried];
  }

  /** The tree lease that can grant a sublease on `path`. */
  over(path: FilePath): KeptTreeLease | undefined {
    if (this.whole.canSublease()) return this.whole;
    for (const tree of treesOver(path)) if (this.known.get(tree)?.canSublease()) return this.known.get(tree);
    return undefined;
  }

  /** Waits for attempts under way. Returns whether one lease can grant subleases on all of `paths`. */
  async ready(paths: readonly FilePath[]): Promise<boolean> {
    for (const lease of this.out)
      if (paths.every((path) => isBelow(path, lease.tree)) && (await lease.ready())) return true;
    return false;
  }

  /**
   * Called after the lock servers have granted `paths`. If the widest uncontended tree above them is busy, asks for a
   * lease on that tree.
   */
  consider(paths: readonly FilePath[]): void {
    for (const tree of treesOverAll(paths)) {
      const lease = this.at(tree);
      if (lease.isShared) continue;
      if (lease.isDue()) this.take(lease);
      return;
    }
  }

  private take(lease: KeptTreeLease): void {
    const inside = this.out.filter(({ tree }) => isBelow(tree, lease.tree));
    // Release this replica's leases on narrower trees first, because they would block the request for the wider tree.
    // The request may still be refused, but there is no other way to learn whether other replicas still write in the
    // wider tree.
    for (const narrower of inside) narrower.makeWay();
    if (inside.some(({ isOut }) => isOut) || this.out.length >= OUT_MAX) return;
    this.tried.add(lease);
    lease.ask();
  }

  private at(tree: Tree): KeptTreeLease {
    if (tree === "") return this.whole;
    const lease = this.known.get(tree) ?? this.leaseOn(tree);
    if (this.known.size >= KNOWN_MAX) for (const [name, { isOut }] of this.known) if (!isOut) this.known.delete(name);
    this.known.set(tree, lease);
    return lease;
  }

  /** Gives up the trees that are in the way of `targets`. */
  yieldTo(targets: readonly Target[]): void {
    for (const lease of this.out)
      if (targets.some((target) => conflict(subtreeTarget(lease.tree), target))) lease.end();
  }
}
