import type { HistoryDependencies } from "../dependencies.js";
import { isForgotten } from "../heads/entry.js";
import { mergeSorted } from "../heads/merged.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";
import { successorOf } from "./new-pack.js";
import { commitPacks, newTable } from "./new-table.js";

/** Fewer tables are not merged: each merge costs a swap. */
const FAN_IN = 4;

/**
 * The newest tables that are due for a merge: from the oldest one that is no larger than all after it. Afterwards all
 * but the last few are larger than all after them, so their number is logarithmic.
 */
export function tablesToMerge(tables: readonly ListedTable[]): readonly ListedTable[] {
  let newer = tables.reduce((sum, { entries }) => sum + entries, 0);
  for (const [at, { entries, rereads = 0 }] of tables.entries()) {
    newer -= entries;
    if (entries <= newer && tables.length - at >= FAN_IN) return tables.slice(at);
    // Retention has spent as much on the entries that newer tables replace as the merge costs.
    if (rereads > entries && at < tables.length - 1) return tables.slice(at);
  }
  return [];
}

/** Replaces the newest tables of `manifest` by one. Throws OvertakenError, and the errors of packs. */
export async function mergeTables(
  dependencies: HistoryDependencies,
  { generation, heads = [] }: Manifest,
  sources: readonly ListedTable[],
  throttle: Throttle,
): Promise<void> {
  const { reader } = dependencies.archive.tables;
  const older = heads.slice(0, heads.length - sources.length);
  async function* rows() {
    // A mark of forgetting is needed only while an older table may have its path.
    for await (const some of mergeSorted(sources.map((source) => reader.scan(source, { throttle }))))
      yield older.length > 0 ? some : some.filter((row) => !isForgotten(row));
  }
  const table = await newTable(dependencies, generation, rows(), throttle);
  await commitPacks(dependencies, [table], (now) => ({ ...successorOf(now, generation), heads: [...older, table] }));
}
