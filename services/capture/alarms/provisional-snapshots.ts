/**
 * A provisional snapshot (role "precaution") is taken before a capture stores deletions or damage. If an alarm opens,
 * it becomes the state to restore. Otherwise it expires.
 */
import { ulid } from "ulid";
import type { History } from "../../history/history.js";
import { newestState } from "../../history/snapshots/captured-states.js";
import type { CapturedTree } from "../../model/captured-state.js";
import { isBelow } from "../../model/paths/path.js";
import { excludesFor } from "../../model/patterns/exclude.js";
import { datedName, partsIn, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { ROUNDS_MAX, UNSCHEDULED_MS } from "./rounds.js";
import type { LossTally } from "./tally.js";

/**
 * The maximum number of provisional snapshots per tree. The tree's `LossTally` (its count of recently lost files)
 * normally bounds them, but crashes leave snapshots that no tally refers to.
 */
const OF_TREE_MAX = 2 * ROUNDS_MAX;
/** The snapshots of a tree, oldest first. */
type All = readonly Snapshot[];
type Scope = Pick<Snapshot, "path" | "exclude">;

export const provisionalSnapshotsOf = (all: All, tree: string): Snapshot[] =>
  all.filter(({ path, role }) => path === tree && role?.is === "precaution");

/**
 * Snapshots the current history of a tree, even on a full volume. The snapshot has no expiry until `asNeededBy` sets
 * one.
 */
export async function takeProvisionalSnapshot(history: History, scope: Scope, signal: AbortSignal | undefined) {
  const { path, exclude } = scope;
  // A restore must not delete a file only because no capture had seen it. So a snapshot lists the paths whose state it
  // does not know (`uncaptured`). This snapshot runs no capture, and takes that list from the last complete capture. If
  // there was none, the whole tree is listed.
  const last = await lastWhole(history, scope);
  const inTree = partsIn(path, last?.uncaptured ?? [path]);
  // If that capture has made a snapshot, this one has the same files, and is as unsteady.
  const twin =
    last &&
    (await (await history.catalog()).snapshotsOf(last.path)).findLast(
      (each) => each.timeMs >= last.lastMs && each.unsteadyDirectories,
    );
  const unsteady = partsIn(path, twin?.unsteadyDirectories ?? []);
  const provisional = {
    name: datedName("before", Date.now(), ulid()),
    path,
    exclude: [...new Set([...exclude, ...(last ? excludesFor(path, last.path, last.exclude) : [])])],
    hasCapture: last !== undefined,
    uncaptured: inTree,
    leftOut: last && (last.path === path || inTree.length > 0) ? last.leftOut : 0,
    ...(unsteady.length > 0 && { unsteadyDirectories: unsteady }),
    role: { is: "precaution" } as const,
  };
  return await orFromReserve(() =>
    history.snapshotting.createOwn(provisional, (all) => withinLimit(all, path), { signal }),
  );
}

/**
 * Returns the newest complete capture that includes the tree. It prefers captures whose exclude globs are all in
 * `exclude`, because those have seen every file that the snapshot should have.
 */
async function lastWhole(history: History, { path, exclude }: Scope) {
  const seeing: CapturedTree[] = [];
  for (const each of await (await history.catalog()).capturesAbove(path))
    if (!(isBelow(path, each.path) && (await globsOf(each).excludesAllBelow(path)))) seeing.push(each);
  const asWide = seeing.filter((each) =>
    excludesFor(path, each.path, each.exclude).every((one) => exclude.includes(one)),
  );
  return newestState(asWide, path) ?? newestState(seeing, path);
}

/**
 * Enforces the limit after a snapshot of `tree` was appended to `all`. If the tree has too many provisional snapshots,
 * the second oldest is dropped. The others are worth more: the oldest predates all losses, and restoring a recent one
 * discards the least work.
 */
export function withinLimit(all: All, tree: string): All {
  const own = provisionalSnapshotsOf(all, tree);
  return own.length > OF_TREE_MAX ? all.filter((each) => each !== own[1]) : all;
}

/**
 * Returns `all` with updated expiry times. Each provisional snapshot of `tree` expires when the file losses that
 * followed it stop counting towards an alarm, according to `tally`. Snapshots that have already expired are dropped.
 */
export function asNeededBy(all: All, tree: string, tally: LossTally): All {
  const own = provisionalSnapshotsOf(all, tree);
  return all.flatMap((each) => {
    if (!own.includes(each)) return each;
    // The expiry for a snapshot that the tally does not use. If the tally used it earlier, it expires at once.
    // Otherwise a concurrent capture may just have taken it and not yet saved its tally, so the snapshot gets a grace
    // period.
    const unknownMs = tally.snapshotIds.has(each.id) ? 0 : (each.expireMs ?? each.timeMs + UNSCHEDULED_MS);
    const expireMs = tally.endMsOf(each.id) ?? unknownMs;
    if (expireMs <= tally.timing.nowMs) return [];
    return expireMs === each.expireMs ? each : { ...each, expireMs };
  });
}
