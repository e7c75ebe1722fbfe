import { mapped } from "../../model/async/sequences.js";
import { ancestorsOf, isWithin } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { SnapshotCatalog } from "../catalog/catalog.js";

export interface SnapshotQuery {
  /**
   * Selects the snapshots at, below and above this path; "" selects all. A snapshot of a release also counts as one of
   * its deployed path. So the query covers `A.releases` with all below it, for `tree` and each directory `A` above it.
   */
  readonly tree: string;
  /** `accepts` takes no other names. */
  readonly namePrefix?: string | undefined;
  accepts(snapshot: Snapshot): boolean;
  /** The page begins after this id, in its own direction. That snapshot need not exist any longer. */
  readonly afterId?: number | undefined;
  readonly isNewestFirst?: boolean;
  readonly limit: number;
}

/**
 * A tree whose records fill more tables than this has a large part of all snapshots. Its page is then found sooner in
 * the order of the ids.
 */
const TABLES_MAX = 8;

/** Returns a page of snapshots in the order of their ids. It has fewer than `limit` only if no more follow. */
export async function snapshotPage(catalog: SnapshotCatalog, query: SnapshotQuery): Promise<Snapshot[]> {
  const { tree, namePrefix, accepts, isNewestFirst = false, limit } = query;
  const { afterId = isNewestFirst ? Number.POSITIVE_INFINITY : 0 } = query;
  const direction = isNewestFirst ? -1 : 1;
  const isLater = (id: number): boolean => direction * (id - afterId) > 0;
  const isNear = (path: string): boolean => isWithin(path, tree) || isWithin(tree, path);
  const fits = (each: Snapshot): boolean =>
    isLater(each.id) && (isNear(each.path) || isNear(shownOf(each.path)?.path ?? each.path)) && accepts(each);
  const page: Snapshot[] = [];
  const isLarge = tree === "" || catalog.tablesWithin(tree) > TABLES_MAX;
  if (!isLarge) {
    for await (const each of snapshotsNear(catalog, tree)) if (fits(each)) page.push(each);
    return page.sort((left, right) => direction * (left.id - right.id)).slice(0, limit);
  }
  const ids = namePrefix && (await catalog.idsNamed(namePrefix)).filter(isLater);
  const inOrder = ids
    ? mapped(
        ids.sort((left, right) => direction * (left - right)),
        (id) => catalog.withId(id),
      )
    : catalog.snapshotsAfter(afterId, isNewestFirst);
  for await (const each of inOrder) if (fits(each) && page.push(each) === limit) break;
  return page;
}

/** Yields once each snapshot that a query for `tree` selects, and some others of its releases. */
export async function* snapshotsNear(catalog: SnapshotCatalog, tree: string): AsyncGenerator<Snapshot> {
  yield* catalog.snapshotsAround(tree);
  for (const deployed of tree === "" ? [] : [tree, ...ancestorsOf(tree)])
    yield* catalog.snapshotsWithin(`${deployed}.releases`);
}
