import { type FilePath, isBelow, isWithin, treesAbove } from "../../model/paths/path.js";

/** `subtree` covers a path and everything below it; "" is the root. */
export type Scope = "path" | "subtree";
/** A `shared` lease conflicts only with `exclusive` ones. */
export type Mode = "exclusive" | "shared";

/** What a lease covers. */
export interface Target {
  readonly path: FilePath | "";
  readonly scope: Scope;
  readonly mode: Mode;
}

export const pathTarget = (path: FilePath): Target => ({ path, scope: "path", mode: "exclusive" });
export const subtreeTarget = (path: FilePath | ""): Target => ({ path, scope: "subtree", mode: "exclusive" });

/** Whether the two targets have any path in common. */
export function overlap(left: Target, right: Target): boolean {
  if (left.path === right.path) return true;
  if (left.scope === "subtree" && isBelow(right.path, left.path)) return true;
  return right.scope === "subtree" && isBelow(left.path, right.path);
}

/** Whether two leases cannot be held at once. */
export const conflict = (left: Target, right: Target): boolean =>
  (left.mode === "exclusive" || right.mode === "exclusive") && overlap(left, right);

/** Whether a lease on `outer` gives every right that one on `inner` would. */
export function covers(outer: Target, inner: Target): boolean {
  if (outer.mode === "shared" && inner.mode === "exclusive") return false;
  if (outer.scope === "subtree") return isWithin(inner.path, outer.path);
  return inner.scope === "path" && inner.path === outer.path;
}

/** Sorts the targets of a request by path, and drops each target that another target covers. */
export function normalised(targets: readonly Target[]): Target[] {
  if (targets.length < 2) return [...targets];
  const byPath = new Map<string, Target[]>();
  for (const target of targets) {
    const others = byPath.get(target.path) ?? [];
    if (!others.some((other) => covers(other, target)))
      byPath.set(target.path, [...others.filter((other) => !covers(target, other)), target]);
  }
  const isCovered = (target: Target): boolean =>
    treesAbove(target.path).some((tree) => byPath.get(tree)?.some((other) => covers(other, target)));
  const hasTrees = targets.some(({ scope }) => scope === "subtree");
  const kept = [...byPath.values()].flat().filter((target) => !hasTrees || !isCovered(target));
  return kept.sort((left, right) => (left.path < right.path ? -1 : left.path > right.path ? 1 : 0));
}
