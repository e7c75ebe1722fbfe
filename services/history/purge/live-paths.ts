/** What a purge needs to forget paths whose files stay. */
import { isBelow, isWithin } from "../../model/path.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { Needs } from "../compaction/forgetting.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import { isInSnapshot } from "../manifest/snapshot-retention.js";
import { lackingAlso, withUncaptured } from "../snapshots/captured-states.js";

/**
 * Tells whether a snapshot or a hold needs any change of a path at or below `top`. Retention also keeps what a snapshot
 * excludes. Here that must not count: the restore points of a schedule would keep a mistake for ever.
 */
export async function needsBelow({ snapshots = [] }: Manifest, top: string): Promise<Needs> {
  // The pattern `name/` excludes all below `name`, and not a file of that name.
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
 * Runs `forget`, and names `top` as left out wherever a path without a revision would prove that its file was absent: a
 * restore could delete it. A snapshot that is made later takes the name from the captures.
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
  // A capture may have ended in between, and a snapshot of it.
  await mark();
}
