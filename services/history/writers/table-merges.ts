/** Merges head tables, the LSM tree that maps each path to its newest packed change. */

import type { HistoryDependencies } from "../dependencies.js";
import { isForgotten } from "../heads/entry.js";
import { mergeSorted } from "../heads/merged.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";
import { successorOf } from "./new-pack.js";
import { commitPacks, newTable } from "./new-table.js";

/** The fewest tables in a merge by size. Smaller merges are not worth their manifest update. */
const FAN_IN = 4;

/**
 * Size-tiered merging. Finds the oldest table that is no larger than all newer tables together, and returns it with
 * those newer tables. So every table but the last few stays larger than all newer ones together, and the number of
 * tables is logarithmic.
 */
export function tablesToMerge(tables: readonly ListedTable[]): readonly ListedTable[] {
  let newer = tables.reduce((sum, { entries }) => sum + entries, 0);
  for (const [at, { entries, rereads = 0 }] of tables.entries()) {
    newer -= entries;
    if (entries <= newer && tables.length - at >= FAN_IN) return tables.slice(at);
    // Retention scans keep rereading entries of this table that newer tables have superseded. A merge drops those
    // entries, and pays off once the wasted reads (`rereads`) exceed the size of the table.
    if (rereads > entries && at < tables.length - 1) return tables.slice(at);
  }
  return [];
}

/** Replaces the newest tables of `manifest` by one. Throws OvertakenError, and pack errors. */
export async function mergeTables(
  dependencies: HistoryDependencies,
  { generation, heads = [] }: Manifest,
  sources: readonly ListedTable[],
  throttle: Throttle,
): Promise<void> {
  const { reader } = dependencies.archive.tables;
  const older = heads.slice(0, heads.length - sources.length);
  async function* rows() {
    // A "forgotten" row says that a path's whole history was removed, and hides the path's rows in older tables. It can
    // be dropped if no older table remains.
    for await (const some of mergeSorted(sources.map((source) => reader.scan(source, { throttle }))))
      yield older.length > 0 ? some : some.filter((row) => !isForgotten(row));
  }
  const table = await newTable(dependencies, generation, rows(), throttle);
  await commitPacks(dependencies, [table], (now) => ({ ...successorOf(now, generation), heads: [...older, table] }));
}
