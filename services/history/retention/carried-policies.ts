/** The retention policies that go along with a move. docs/history.md has the rules. */
import type { Move } from "../../model/move.js";
import { isWithin, treesAbove } from "../../model/path.js";
import { hasSameRules, type Policy, unionOf } from "../manifest/policy.js";

/** Each swap writes all policies. Those that moves have made have this limit of their own. */
export const CARRIED_MAX = 1000;

export const isCarried = ({ movedFrom }: Policy): boolean => movedFrom !== undefined;

/**
 * The policies after `moves`; the same array if nothing changes. The policies of the sources stay, for the revisions
 * there. `mayKeepLess` says that a target has no history but that of its move, and that an administrator has made the
 * move. Nobody else may give a name a policy that keeps less than the name had, since others may write there later.
 */
export function carriedPolicies(
  policies: readonly Policy[],
  moves: Iterable<Move>,
  mayKeepLess: (target: string) => boolean = () => false,
): readonly Policy[] {
  if (!hasPolicyBelowRoot(policies)) return policies;
  const table = new PolicyTable(policies);
  for (const move of moves) {
    table.carryInherited(move);
    table.carryOwn(move, mayKeepLess(move.target));
  }
  return table.hasChanged ? table.narrowedTo(CARRIED_MAX) : policies;
}

export const hasPolicyBelowRoot = (policies: readonly Policy[]): boolean => policies.some(({ path }) => path !== "");

class PolicyTable {
  hasChanged = false;
  private readonly byPath = new Map<string, Policy>();
  /** The paths that have a policy at or below them. */
  private readonly holders = new Set<string>();

  constructor(policies: readonly Policy[]) {
    for (const policy of policies) this.add(policy);
  }

  /** For a source that leaves the tree of a policy, and does not enter that of another. */
  carryInherited({ source, target }: Move): void {
    const left = this.above(source);
    const found = this.at(target);
    // A policy that forgets deleted paths is one for temporary names. What is moved out of there is not temporary.
    if (!left || !found || left.deletedMs || this.byPath.has(source) || !isWithin(source, found.path)) return;
    const union = unionOf(left, found);
    if (!hasSameRules(union, found)) this.set(target, union, left.path);
  }

  /** For the policies of the source itself and of the paths below it. */
  carryOwn({ source, target }: Move, mayKeepLess: boolean): void {
    if (!this.holders.has(source)) return;
    const own = [...this.byPath.values()].filter(({ path }) => isWithin(path, source));
    for (const policy of own.sort((left, right) => left.path.length - right.path.length)) {
      const path = target + policy.path.slice(source.length);
      const there = this.byPath.get(path);
      const found = this.at(path);
      if (there && !isCarried(there)) continue;
      // An administrator has made this exception from these very rules, and it reaches no other file's revisions.
      const isRenamed = mayKeepLess && !there && hasSameRules(this.above(policy.path), found);
      const rules = isRenamed ? policy : unionOf(policy, found);
      if (!there || !hasSameRules(rules, there)) this.set(path, rules, policy.path);
    }
  }

  /** Replaces carried policies by one of a directory above them, which keeps what any of them keeps. The deepest go first. */
  narrowedTo(carriedMax: number): Policy[] {
    const byTree = new Map<string, string[]>();
    let carried = 0;
    for (const { path } of [...this.byPath.values()].filter(isCarried)) {
      carried += 1;
      for (const tree of treesAbove(path)) {
        if (!byTree.get(tree)?.push(path)) byTree.set(tree, [path]);
        const there = this.byPath.get(tree);
        if (there && !isCarried(there)) break;
      }
    }
    const depthOf = (tree: string): number => treesAbove(tree).length;
    const sorted = [...byTree].sort(([a, few], [b, many]) => depthOf(b) - depthOf(a) || many.length - few.length);
    for (const [tree] of carried > carriedMax ? sorted : []) {
      if (carried <= carriedMax) break;
      const below = (byTree.get(tree) ?? []).flatMap((path) => this.byPath.get(path) ?? []);
      if (below.length < 2) continue;
      const there = this.byPath.get(tree);
      const rules = below.reduce((union, each) => unionOf(each, union), unionOf(below[0]!, this.at(tree)));
      for (const { path } of below) this.byPath.delete(path);
      this.set(tree, rules, below[0]!.movedFrom!);
      carried += Number(!there || !isCarried(there)) - below.length;
      if (!there)
        for (const above of treesAbove(tree))
          if (byTree.get(above)?.includes(below[0]!.path)) byTree.get(above)!.push(tree);
    }
    return [...this.byPath.values()];
  }

  private at(path: string): Policy | undefined {
    return this.byPath.get(path) ?? this.above(path);
  }

  private above(path: string): Policy | undefined {
    const tree = treesAbove(path).find((each) => this.byPath.has(each));
    return tree === undefined ? undefined : this.byPath.get(tree);
  }

  private set(path: string, rules: Policy, movedFrom: string): void {
    this.add({ ...rules, path, movedFrom });
    this.hasChanged = true;
  }

  private add(policy: Policy): void {
    this.byPath.set(policy.path, policy);
    for (const tree of [policy.path, ...treesAbove(policy.path)]) this.holders.add(tree);
  }
}
