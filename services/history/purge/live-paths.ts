/** Support for purging the history of paths whose live files remain. */

import { isBelow, isWithin } from "../../model/paths/path.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { Needs } from "../compaction/forgetting.js";
import type { HistoryDependencies } from "../dependencies.js";
import { withRecords } from "../manifest/catalog-changes.js";
import type { Manifest } from "../manifest/manifest.js";
import { isInSnapshot } from "../manifest/snapshot-retention.js";
import { lackingAlso, withUncaptured } from "../snapshots/captured-states.js";

/**
 * Returns a predicate: whether a snapshot, or the hold of a running restore, needs any of the given changes at or below
 * `top`. Unlike retention, it ignores snapshots whose exclude patterns cover the path. Otherwise a file that was
 * captured by mistake could never be purged, because each new scheduled snapshot would protect it.
 */
export async function needsBelow({ archive }: HistoryDependencies, first: Manifest, top: string): Promise<Needs> {
  // The snapshots that exclude `top` itself, and those that exclude everything below it. The sets can differ: the
  // pattern `name/` excludes all below `name`, but not a file of that name.
  const withoutTop = new Set<number>();
  const withoutBelow = new Set<number>();
  for (const snapshot of await archive.manifests.catalogOf(first).snapshotsAbove(top)) {
    if (!isBelow(top, snapshot.path)) continue;
    const globs = globsOf(snapshot);
    if (!(await globs.selects(top))) withoutTop.add(snapshot.id);
    if (await globs.excludesAllBelow(top)) withoutBelow.add(snapshot.id);
  }
  return (manifest, changes) =>
    changes.some((change) => {
      const excluding = change.path === top ? withoutTop : withoutBelow;
      const others = { ...manifest, snapshots: manifest.snapshots.filter(({ id }) => !excluding.has(id)) };
      return manifest.holds.some((hold) => isWithin(change.path, hold.path)) || isInSnapshot(others, change);
    });
}

/**
 * Runs `forget`, which removes the history of `top` while its live files stay.
 *
 * A restore would infer from the missing revisions that those files did not exist, and could delete them. To prevent
 * that, `top` is added to the `uncaptured` (not stored) paths of each completed capture in the catalog, and of each
 * snapshot made during `forget`. Later snapshots copy that list from the captures.
 */
export async function asUncaptured({ archive }: HistoryDependencies, top: string, forget: () => Promise<void>) {
  const { manifests } = archive;
  let earlierId: number | undefined;
  const mark = () =>
    manifests.update(async (now) => {
      const catalog = manifests.catalogOf(now);
      earlierId ??= now.catalog.lastId;
      const later = await Array.fromAsync(catalog.snapshotsAfter(earlierId));
      const snapshots = { before: later, after: await Array.fromAsync(later, (each) => lackingAlso(each, [top])) };
      const trees = await Array.fromAsync(catalog.capturesAround(top));
      const captures = { before: trees, after: await withUncaptured(trees, top) };
      return await withRecords(manifests, now, { snapshots, captures });
    });
  await mark();
  await forget();
  // Mark again: a capture, and a snapshot based on it, may have completed during `forget`.
  await mark();
}

/** Removes the captured states of the trees at and below `top`, if none of their paths has a revision left. */
export async function forgetCaptures({ archive }: HistoryDependencies, top: string): Promise<void> {
  const { manifests } = archive;
  const without = async (now: Manifest): Promise<Manifest | undefined> => {
    for await (const _head of archive.tables.within(now, top)) return undefined;
    const trees = await Array.fromAsync(manifests.catalogOf(now).capturesAround(top));
    const before = trees.filter(({ path }) => isWithin(path, top));
    return before.length > 0 ? await withRecords(manifests, now, { captures: { before } }) : undefined;
  };
  // The states of a tree that was made again meanwhile may go, too. A restore then only keeps more files.
  if (await archive.withManifestRetry(without)) await manifests.update(without);
}
