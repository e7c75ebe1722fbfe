/** Reads the paths that have revisions in pages, each path with its row of the head tables. */
import { byKey, type HeadRow, headKeyOf, pathOfKey } from "../history/heads/entry.js";
import type { Archive } from "../history/store/archive.js";
import type { FilePath } from "../model/path.js";
import type { PastParts } from "./dependencies.js";

/** Beside a damaged head table each page takes a pass over all packs, so pages are this large. */
const PATHS_BESIDE_DAMAGE = 25_000;

export interface KnownPath {
  /** As in `HeadRow`. */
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

/** Reads the paths of one tree that follow `after`: at least `count`, if there are so many. */
export type Pager = (after: string, count: number) => Promise<KnownPage>;

/** Lists the paths of the head tables. A whole snapshot has no others, so it needs no Redis. */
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
    // The tables come after Redis: a path that has left Redis meanwhile was packed before.
    await archive.refresh();
    return archive.allows("headTables") ? union(indexed, await packedPage(archive, tree, after, count)) : indexed;
  };
}

/** Keeps all rows of the leaves that it has unpacked, so that the next page does not unpack them again. */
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

/** Ends with the page that ends first, because that list may have further paths before the end of the other. */
function union(indexed: KnownPage, packed: KnownPage): KnownPage {
  if (indexed.paths.length === 0) return packed;
  const [lastKey] = [indexed, packed].flatMap(({ paths, isLast }) => (isLast ? [] : paths.at(-1)!.key)).sort();
  // The sort is stable, so of two equal paths the one with the row stays.
  const paths = [...packed.paths, ...indexed.paths]
    .sort(byKey)
    .filter(({ key }, at, all) => key !== all[at - 1]?.key && key <= (lastKey ?? key));
  return { paths, isLast: lastKey === undefined };
}
