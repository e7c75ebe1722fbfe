import type { HistoryDependencies } from "../dependencies.js";
import { isForgotten } from "../heads/entry.js";
import { mergeSorted } from "../heads/merged.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";
import { successorOf } from "./new-pack.js";
import { commitPacks, newTable } from "./new-table.js";

/** Fewer tables are not merged: each merge costs a manifest update. */
const FAN_IN = 4;

/**
 * Size-tiered merging: returns the tables from the oldest one that is no larger than all newer ones together. Every
 * table but the last few thus outweighs all newer ones, so the number of tables is logarithmic.
 */
export function tablesToMerge(tables: readonly ListedTable[]): readonly ListedTable[] {
  let newer = tables.reduce((sum, { entries }) => sum + entries, 0);
  for (const [at, { entries, rereads = 0 }] of tables.entries()) {
    newer -= entries;
    if (entries <= newer && tables.length - at >= FAN_IN) return tables.slice(at);
    // Also merge once retention's rereads of superseded entries have cost as much as a merge.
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
    // A "forgotten" tombstone is needed only while an older table may have its path.
    for await (const some of mergeSorted(sources.map((source) => reader.scan(source, { throttle }))))
      yield older.length > 0 ? some : some.filter((row) => !isForgotten(row));
  }
  const table = await newTable(dependencies, generation, rows(), throttle);
  await commitPacks(dependencies, [table], (now) => ({ ...successorOf(now, generation), heads: [...older, table] }));
}
