/**
 * Pages through the paths that have revisions. They come from the head tables, a sorted index on the volume of each
 * path's newest packed (compacted) revision, and from the Redis index for changes that are not packed yet.
 */
import { byKey, type HeadRow, headKeyOf, pathOfKey } from "../history/heads/entry.js";
import type { Archive } from "../history/store/archive.js";
import type { FilePath } from "../model/paths/path.js";
import type { PastParts } from "./dependencies.js";

/** The page size while a head table is damaged. It is large because each page then costs a scan of all packs. */
const PATHS_BESIDE_DAMAGE = 25_000;

export interface KnownPath {
  /** The path as a key of the head tables, which sorts in byte order. */
  readonly key: string;
  readonly path: FilePath;
  /** Undefined if no change of the path is packed. */
  readonly row?: HeadRow | undefined;
}

export interface KnownPage {
  /** In byte order, and without gaps. Only the last page may be empty. */
  readonly paths: readonly KnownPath[];
  readonly isLast: boolean;
}

/**
 * Reads the next page of a tree's paths, starting after the path `after`. Each page but the last has at least `count`.
 */
export type Pager = (after: string, count: number) => Promise<KnownPage>;

/**
 * Returns a pager that lists only the paths in the head tables, and so needs no Redis. That suffices for a snapshot of
 * a fully captured tree, since all revisions of a snapshot are packed.
 */
export async function packedPager(archive: Archive, tree: FilePath | ""): Promise<Pager> {
  await archive.refresh();
  return (after, count) => packedPage(archive, tree, after, count);
}

/** Lists all paths with revisions, and perhaps some without. Throws INDEX_UNAVAILABLE like `ManagedPaths`. */
export async function managedPager({ archive, managed }: PastParts, tree: FilePath | ""): Promise<Pager> {
  const indexedAfter = await managed.pager(tree, { withPacked: false });
  return async (after, count) => {
    const paths = (await indexedAfter(after, count)).map((path) => ({ key: headKeyOf(path), path }));
    const indexed = { paths, isLast: paths.length < count };
    // Read the tables after Redis: a path is packed before it leaves Redis, so none is missed.
    await archive.refresh();
    return union(indexed, await packedPage(archive, tree, after, count));
  };
}

/**
 * Reads one page from the head tables. It returns every row of the blocks that it has decoded, even beyond `count`, so
 * that the next page need not decode the same block again.
 */
function packedPage(archive: Archive, tree: string, after: string, count: number): Promise<KnownPage> {
  return archive.withManifestRetry(async (manifest) => {
    const paths: KnownPath[] = [];
    for await (const rows of archive.tables.rowsWithin(manifest, tree, after)) {
      const isSound = manifest.heads && archive.tables.damageIn(manifest).length === 0;
      for (const row of rows.slice(0, PATHS_BESIDE_DAMAGE)) paths.push({ key: row.key, path: pathOfKey(row.key), row });
      if (paths.length >= (isSound ? count : PATHS_BESIDE_DAMAGE)) return { paths, isLast: false };
    }
    return { paths, isLast: true };
  });
}

/** Merges two pages up to the smaller of their last keys. Beyond that key, one source may have unread paths. */
function union(indexed: KnownPage, packed: KnownPage): KnownPage {
  if (indexed.paths.length === 0) return packed;
  const [lastKey] = [indexed, packed].flatMap(({ paths, isLast }) => (isLast ? [] : paths.at(-1)!.key)).sort();
  // A path may be in both pages. The sort is stable, so the filter keeps the copy from `packed`, which has `row` set.
  const paths = [...packed.paths, ...indexed.paths]
    .sort(byKey)
    .filter(({ key }, at, all) => key !== all[at - 1]?.key && key <= (lastKey ?? key));
  return { paths, isLast: lastKey === undefined };
}
