import { yieldIfDue } from "../../model/async/event-loop.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { CatalogDamagedError, merged, tableAt, withoutRemoved } from "./entries.js";
import type { CatalogState, CatalogTable, Entry, RecentEntry } from "./state.js";
import type { TableFiles } from "./table-files.js";
import { bytesOf } from "./table-format.js";

export interface CatalogSizes {
  /** The most that the entries in the manifest take. Each update writes them twice. */
  readonly recentBytesMax: number;
  /** A larger table costs each checkpoint more, and a smaller one makes the manifest's list longer. */
  readonly tableBytesMax: number;
}

export const CATALOG_SIZES: CatalogSizes = { recentBytesMax: 16 * 1024, tableBytesMax: 512 * 1024 };

/** A table that has shrunk to this part of the limit is joined with its neighbour. */
const SMALL_PART = 1 / 8;

/**
 * Moves entries from the manifest into tables, until the others take half of their limit. It rewrites the tables that
 * get the most first. So an update rewrites about one table for each tree that it has changed, however many there are.
 *
 * The new tables are for the manifest of `generation` and `epoch`, and count only if that commits. After a failure,
 * none of them is left.
 */
export async function flushed(
  state: CatalogState,
  files: TableFiles,
  { generation, epoch }: { readonly generation: number; readonly epoch: number },
  sizes: CatalogSizes,
): Promise<CatalogState> {
  let leftBytes = bytesOf(state.recent);
  if (leftBytes <= sizes.recentBytesMax) return state;
  const groups = [...Map.groupBy(state.recent, ([key]) => tableAt(state.tables, key)).values()];
  const byBytes = groups.map((group) => ({ group, sizeBytes: bytesOf(group) }));
  const tables = [...state.tables];
  const moved = new Set<RecentEntry[]>();
  const written: CatalogTable[] = [];
  try {
    for (const { group, sizeBytes } of byBytes.sort((left, right) => right.sizeBytes - left.sizeBytes)) {
      if (leftBytes <= sizes.recentBytesMax / 2) break;
      // The entries of a damaged table wait in the manifest for a repair.
      leftBytes -= sizeBytes;
      const rewrite = await rewriteOf(tables, group, files, sizes).catch(ignoreDamagedCatalog);
      if (!rewrite) continue;
      const parts = partsOf(rewrite.entries, tables[rewrite.at]?.from ?? "", sizes);
      const added = await files.write(parts, generation, epoch);
      written.push(...added);
      tables.splice(rewrite.at, rewrite.count, ...added);
      moved.add(group);
      await yieldIfDue();
    }
  } catch (error) {
    await files.remove(written);
    throw error;
  }
  const listed = new Set(tables);
  await files.remove(written.filter((each) => !listed.has(each)));
  const recent = groups.filter((group) => !moved.has(group)).flat();
  return { ...state, tables, recent: tables.length > 0 ? recent : withoutRemoved(recent) };
}

export function ignoreDamagedCatalog(error: unknown): undefined {
  if (!(error instanceof CatalogDamagedError) && !isUnreadable(error)) throw error;
}

/** The entries that replace `count` tables from `at` on. They are empty only if those are all tables. */
async function rewriteOf(
  tables: readonly CatalogTable[],
  group: readonly RecentEntry[],
  files: TableFiles,
  { tableBytesMax }: CatalogSizes,
): Promise<{ at: number; count: number; entries: Entry[] }> {
  // An earlier rewrite of this flush may have moved the bounds of the group's table.
  const [at, last] = [tableAt(tables, group[0]![0]), tableAt(tables, group.at(-1)![0])];
  const count = last - at + 1;
  let own: Entry[] = [];
  for (const table of tables.slice(at, last + 1)) own = own.concat(await files.read(table));
  const entries = withoutRemoved(merged<RecentEntry>(own, group));
  const [before, after] = bytesOf(entries) < SMALL_PART * tableBytesMax ? [tables[at - 1], tables[last + 1]] : [];
  if (before) return { at: at - 1, count: count + 1, entries: (await files.read(before)).concat(entries) };
  return after ? { at, count: count + 1, entries: entries.concat(await files.read(after)) } : { at, count, entries };
}

/** Divides entries into tables of about equal size. */
function partsOf(entries: readonly Entry[], from: string, { tableBytesMax }: CatalogSizes) {
  const allBytes = bytesOf(entries);
  const partBytes = allBytes / Math.ceil(allBytes / tableBytesMax);
  const parts: { from: string; entries: Entry[] }[] = [];
  let sizeBytes = Number.POSITIVE_INFINITY;
  for (const entry of entries) {
    if (sizeBytes >= partBytes) {
      parts.push({ from: parts.length === 0 ? from : entry[0], entries: [] });
      sizeBytes = 0;
    }
    parts.at(-1)!.entries.push(entry);
    sizeBytes += bytesOf([entry]);
  }
  return parts;
}
