/** Copies ("carries") retention policies from the source of a move to its target. docs/history.md has the rules. */
import type { Move } from "../../model/move.js";
import { isWithin, treesAbove } from "../../model/path.js";
import { hasSameRules, type Policy, unionOf } from "../manifest/policy.js";

/** A separate limit for policies created by moves. Every manifest update writes all policies. */
export const CARRIED_MAX = 1000;

export const isCarried = ({ movedFrom }: Policy): boolean => movedFrom !== undefined;

/**
 * The policies after `moves`; the same array if nothing changes. Source policies stay, for the old revisions there.
 *
 * A target normally gets the union of both policies, so that no caller can shorten retention by a move: others may
 * write to that name later. `mayKeepLess` allows the exception, where an administrator has made the move and the target
 * has no other history.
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

  /** Carries an inherited policy, if the move leaves that policy's tree without entering another policy's tree. */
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
      // A plain rename keeps the exact policy: it overrides the same inherited rules, and affects no other file.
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
