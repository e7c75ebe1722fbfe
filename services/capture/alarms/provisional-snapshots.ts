/** The snapshots that wait to become the good state of an alarm. One is made before a capture stores losses. */
import { ulid } from "ulid";
import type { History } from "../../history/history.js";
import { newestState } from "../../history/snapshots/captured-states.js";
import type { CapturedTree } from "../../model/captured-state.js";
import { excludesFor } from "../../model/exclude.js";
import { bytesWithoutLongLists } from "../../model/long-excludes.js";
import { isBelow, isWithin } from "../../model/path.js";
import { datedName, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { orFromReserve } from "../../volume/reserve-use.js";
import { ROUNDS_MAX, UNSCHEDULED_MS } from "./rounds.js";
import type { LossTally } from "./tally.js";

/** Kills and older replicas leave precautions that no round has. */
const OF_TREE_MAX = 2 * ROUNDS_MAX;
/** Every swap of the manifest writes them all. */
const BYTES_MAX = 512 * 1024;

/** All snapshots of the volume, oldest first. */
type All = readonly Snapshot[];
type Scope = Pick<Snapshot, "path" | "exclude">;

export const provisionalSnapshotsOf = (all: All, tree: string): Snapshot[] =>
  all.filter(({ path, role }) => path === tree && role?.is === "precaution");

/** Keeps the history of a tree as it is, also on a full volume. The snapshot does not expire before `asNeededBy`. */
export async function takeProvisionalSnapshot(history: History, scope: Scope, signal: AbortSignal | undefined) {
  const { path, exclude } = scope;
  // Only where a capture has looked does a path without a revision prove that nothing was there.
  const last = await lastWhole(history, scope);
  const inTree = (last?.uncaptured ?? [path]).flatMap((each) =>
    isWithin(each, path) ? each : isWithin(path, each) ? path : [],
  );
  const provisional = {
    name: datedName("before", Date.now(), ulid()),
    path,
    exclude: [...new Set([...exclude, ...(last ? excludesFor(path, last.path, last.exclude) : [])])],
    hasCapture: last !== undefined,
    uncaptured: inTree,
    leftOut: last && (last.path === path || inTree.length > 0) ? last.leftOut : 0,
    role: { is: "precaution" } as const,
  };
  return await orFromReserve(() =>
    history.snapshotting.createOwn(provisional, (all) => withinLimit(all, path), signal),
  );
}

/** The newest complete capture that has seen the tree. One that has excluded more than `exclude` comes last. */
async function lastWhole(history: History, { path, exclude }: Scope) {
  const seeing: CapturedTree[] = [];
  for (const each of await history.captures())
    if (!(isBelow(path, each.path) && (await globsOf(each).excludesAllBelow(path)))) seeing.push(each);
  const asWide = seeing.filter((each) =>
    excludesFor(path, each.path, each.exclude).every((one) => exclude.includes(one)),
  );
  return newestState(asWide, path) ?? newestState(seeing, path);
}

/**
 * For the swap that adds the last one. If its tree has too many, the second goes: the first has all that was before it,
 * and the last ones lose least. If the volume has too much, the largest go, so long excludes crowd out no others.
 */
export function withinLimit(all: All, tree: string): All {
  const own = provisionalSnapshotsOf(all, tree);
  const gone = new Set(own.length > OF_TREE_MAX ? own.slice(1, 2) : []);
  const others = all.slice(0, -1).filter(({ role }) => role?.is === "precaution");
  let leftBytes = BYTES_MAX;
  const sized = others.reverse().map((each) => ({ each, sizeBytes: bytesWithoutLongLists(each) }));
  for (const { each, sizeBytes } of sized.sort((left, right) => left.sizeBytes - right.sizeBytes)) {
    leftBytes -= sizeBytes;
    if (leftBytes < 0) gone.add(each);
  }
  return all.filter((each) => !gone.has(each));
}

/** Lets the precautions of a tree last as long as their losses count. */
export function asNeededBy(all: All, tree: string, tally: LossTally): All {
  const own = provisionalSnapshotsOf(all, tree);
  return all.flatMap((each) => {
    if (!own.includes(each)) return each;
    // One that the tally has never had may belong to a capture under way.
    const unknownMs = tally.snapshotIds.has(each.id) ? 0 : (each.expireMs ?? each.timeMs + UNSCHEDULED_MS);
    const expireMs = tally.endMsOf(each.id) ?? unknownMs;
    if (expireMs <= tally.timing.nowMs) return [];
    return expireMs === each.expireMs ? each : { ...each, expireMs };
  });
}
