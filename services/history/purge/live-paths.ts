/** Support for purging the history of paths whose live files remain. */
import { isBelow, isWithin } from "../../model/paths/path.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { Needs } from "../compaction/forgetting.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import { isInSnapshot } from "../manifest/snapshot-retention.js";
import { lackingAlso, withUncaptured } from "../snapshots/captured-states.js";

/**
 * Returns a predicate: whether a snapshot, or the hold of a running restore, needs any of the given changes at or below
 * `top`. Unlike retention, it ignores snapshots whose exclude patterns cover the path. Otherwise a file that was
 * captured by mistake could never be purged, because each new scheduled snapshot would protect it.
 */
export async function needsBelow({ snapshots = [] }: Manifest, top: string): Promise<Needs> {
  // The snapshots that exclude `top` itself, and those that exclude everything below it. The sets can differ: the
  // pattern `name/` excludes all below `name`, but not a file of that name.
  const withoutTop = new Set<number>();
  const withoutBelow = new Set<number>();
  for (const snapshot of snapshots) {
    if (!isBelow(top, snapshot.path)) continue;
    const globs = globsOf(snapshot);
    if (!(await globs.selects(top))) withoutTop.add(snapshot.id);
    if (await globs.excludesAllBelow(top)) withoutBelow.add(snapshot.id);
  }
  return (manifest, changes) =>
    changes.some((change) => {
      const excluding = change.path === top ? withoutTop : withoutBelow;
      const others = { ...manifest, snapshots: manifest.snapshots?.filter(({ id }) => !excluding.has(id)) };
      return manifest.holds.some((hold) => isWithin(change.path, hold.path)) || isInSnapshot(others, change);
    });
}

/**
 * Runs `forget`, which removes the history of `top` while its live files stay.
 *
 * A restore would infer from the missing revisions that those files did not exist, and could delete them. To prevent
 * that, `top` is added to the `uncaptured` (not stored) paths of each completed capture in the manifest, and of each
 * snapshot made during `forget`. Later snapshots copy that list from the captures.
 */
export async function asUncaptured({ archive }: HistoryDependencies, top: string, forget: () => Promise<void>) {
  const { manifests } = archive;
  let earlier: ReadonlySet<number> | undefined;
  const mark = () =>
    manifests.update(async (now) => {
      earlier ??= new Set(now.snapshots?.map(({ id }) => id));
      const snapshots = [];
      for (const each of now.snapshots ?? [])
        snapshots.push(earlier.has(each.id) ? each : await lackingAlso(each, [top]));
      const captures = now.captures && (await withUncaptured(now.captures, top));
      return { ...now, captures, snapshots: now.snapshots && snapshots };
    });
  await mark();
  await forget();
  // Mark again: a capture, and a snapshot based on it, may have completed during `forget`.
  await mark();
}
