/** Copies ("carries") retention policies from the source of a move to its target. docs/history.md has the rules. */
import type { Move } from "../../model/move.js";
import { isWithin, treesAbove } from "../../model/paths/path.js";
import { hasSameRules, type Policy, unionOf } from "../manifest/policy.js";

/**
 * The most carried policies on a volume, counted separately from those that administrators set. There is a limit
 * because every manifest update writes all policies.
 */
export const CARRIED_MAX = 1000;

export const isCarried = ({ movedFrom }: Policy): boolean => movedFrom !== undefined;

/**
 * The policies after `moves`; the same array if nothing changes. The source keeps its policy, which still governs the
 * old revisions there.
 *
 * The target normally gets the union of the source's policy and its own. Otherwise a caller could use a move to shorten
 * retention for whatever others later write at the target.
 *
 * `mayKeepLess` exempts a target, which may then get exactly the source's policy. The caller allows that if an
 * administrator made the move, and the target had no history before.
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

  /**
   * Carries the policy that the source inherits from an ancestor, if the move leaves that ancestor for an enclosing
   * policy's tree. For example, with policies on `a` and `a/b`, a move from `a/b/f` to `a/f` carries the policy of
   * `a/b`.
   */
  carryInherited({ source, target }: Move): void {
    const left = this.above(source);
    const found = this.at(target);
    // Do not carry a policy with `deletedMs`, which discards the history of deleted files. Such a policy is meant for
    // temporary files, and a file that is moved out of its tree is no longer temporary.
    if (!left || !found || left.deletedMs || this.byPath.has(source) || !isWithin(source, found.path)) return;
    const union = unionOf(left, found);
    if (!hasSameRules(union, found)) this.set(target, union, left.path);
  }

  /** Carries the policies that are set on the source itself or on paths below it. */
  carryOwn({ source, target }: Move, mayKeepLess: boolean): void {
    if (!this.holders.has(source)) return;
    const own = [...this.byPath.values()].filter(({ path }) => isWithin(path, source));
    for (const policy of own.sort((left, right) => left.path.length - right.path.length)) {
      const path = target + policy.path.slice(source.length);
      const there = this.byPath.get(path);
      const found = this.at(path);
      if (there && !isCarried(there)) continue;
      // Copy the policy unchanged, without a union, if the move is a plain rename. That is the case if the target has
      // no policy or other history, and inherits the same rules as the source.
      const isRenamed = mayKeepLess && !there && hasSameRules(this.above(policy.path), found);
      const rules = isRenamed ? policy : unionOf(policy, found);
      if (!there || !hasSameRules(rules, there)) this.set(path, rules, policy.path);
    }
  }

  /** Enforces `carriedMax` by merging carried policies into their union at a common ancestor, deepest first. */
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
