/** Computes when a path is due for a retention check. This is only scheduling: the policy decides what is removed. */
import { isWithin } from "../../model/paths/path.js";
import { fixedPartOf } from "../../model/paths/pattern.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";
import { forgetMsOf } from "./deleted.js";
import type { Manifest } from "./manifest.js";
import { NEWEST_KEPT, type Policy } from "./policy.js";

/**
 * The most entries in the manifest's `dueTrees`, the trees that need a full check. A longer list is replaced by one
 * entry for the whole volume, since every manifest update writes the list.
 */
const TREES_MAX = 100;

/**
 * Whether any revision of a path can expire before the path changes again, judging only by its head (the entry for its
 * newest change). If not, retention need not read the path's packs.
 */
export const mayExpire = (policy: Policy | undefined, { revision }: HeadEntry): policy is Policy =>
  policy !== undefined &&
  !policy.keepAll &&
  revision > (policy.bytesMax > 0 ? NEWEST_KEPT : Math.max(NEWEST_KEPT, policy.last));

/**
 * The earliest time at which anything of a path can expire, computed during compaction without reading packs. `step`
 * has the path's previous head and the entries for the newly packed changes. It is false if revisions are missing
 * between those.
 */
export const dueMsAfter = (policy: Policy | undefined, head: HeadEntry, step: Step): number =>
  Math.min(forgetMsOf(policy, head), expiryMsAfter(policy, head, step));

type Step = false | { readonly before: HeadEntry | undefined; readonly added: readonly HeadEntry[] };

function expiryMsAfter(policy: Policy | undefined, head: HeadEntry, step: Step): number {
  if (!mayExpire(policy, head)) return NEVER_MS;
  // Due at once: under a limit on bytes or on the number of revisions, a new change can expire a revision of any age.
  if (!step || policy.bytesMax > 0 || policy.last > NEWEST_KEPT) return 0;
  // Retention always keeps the newest two changes, and keeps any other for at least `withinMs` after its successor was
  // made. The added changes push some changes out of the newest two. The successors of those are the old head and the
  // added changes, so none expires before the earliest of these plus `withinMs`.
  const { before, added } = step;
  let endedMs = before && before.revision > 1 ? before.firstTimeMs : NEVER_MS;
  for (const { firstTimeMs } of added) endedMs = Math.min(endedMs, firstTimeMs);
  return Math.min(before?.dueMs ?? NEVER_MS, endedMs + policy.withinMs);
}

/** Schedules every path of `trees` for a retention check, regardless of its `dueMs`. */
export function withDue(manifest: Manifest, trees: readonly string[]): Manifest {
  if (trees.length === 0 || !manifest.heads) return manifest;
  const marked = manifest.dueTrees ?? [];
  if (trees.length > TREES_MAX) return withDue(manifest, [""]);
  // Give the new entries a `mark` that no entry has. A running retention scan ends by removing the entries that it
  // began with, and would otherwise also remove a new entry for the same tree.
  const mark = 1 + Math.max(0, ...marked.map((each) => each.mark));
  const dueTrees = [
    ...marked.filter(({ path }) => !trees.some((tree) => isWithin(path, tree))),
    ...[...new Set(trees)].map((path) => ({ path, mark })),
  ];
  return { ...manifest, dueTrees: dueTrees.length > TREES_MAX ? [{ path: "", mark }] : dueTrees };
}

/** Whether more may expire under `after` than under `before`, or sooner. */
export const freesAny = (before: Manifest, after: Manifest): boolean =>
  before.catalog.totals.removals !== after.catalog.totals.removals || treesFreed(before, after).length > 0;

/**
 * The trees in which a manifest update from `before` to `after` may let more expire, or sooner. The removal of a
 * snapshot marks its tree by itself.
 */
export function treesFreed(before: Manifest, after: Manifest): string[] {
  return [
    ...pathsGone(before.policies, after.policies).map(fixedPartOf),
    ...pathsGone(after.policies, before.policies).map(fixedPartOf),
    ...pathsGone(before.pins, after.pins),
    ...pathsGone(before.holds, after.holds),
    ...(before.sharing.length > 0 && after.sharing.length === 0 ? [""] : []),
  ];
}

function pathsGone(before: readonly { path: string }[], after: readonly { path: string }[]): string[] {
  if (before === after) return [];
  const kept = new Set(after.map((each) => JSON.stringify(each)));
  return before.filter((each) => !kept.has(JSON.stringify(each))).map(({ path }) => path);
}
