import { isWithin } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import type { Snapshot } from "../../model/snapshot.js";

export interface SnapshotQuery {
  /**
   * Selects the snapshots at, below and above this path; "" selects all. A snapshot of a release also counts as one of
   * its deployed path. So the query covers `A.releases` with all below it, for `tree` and each directory `A` above it.
   */
  readonly tree: string;
  accepts(snapshot: Snapshot): boolean;
  /** The page begins after this id, in its own direction. That snapshot need not exist any longer. */
  readonly afterId?: number | undefined;
  readonly isNewestFirst?: boolean;
  readonly limit: number;
}

/** Returns a page of snapshots in the order of their ids. It has fewer than `limit` only if no more follow. */
export async function snapshotPage(
  history: { snapshots(): Promise<readonly Snapshot[]> },
  { tree, accepts, afterId, isNewestFirst, limit }: SnapshotQuery,
): Promise<Snapshot[]> {
  const direction = isNewestFirst ? -1 : 1;
  const isNear = (path: string): boolean => isWithin(path, tree) || isWithin(tree, path);
  return (await history.snapshots())
    .filter(({ id }) => afterId === undefined || direction * (id - afterId) > 0)
    .filter((each) => (isNear(each.path) || isNear(shownOf(each.path)?.path ?? each.path)) && accepts(each))
    .sort((left, right) => direction * (left.id - right.id))
    .slice(0, limit);
}
