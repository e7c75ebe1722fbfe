import type { FilePath } from "../../model/path.js";
import type { PackedHead } from "../../storage/journal/packed.js";
import { isPackDamage } from "../archive.js";
import { fromRow, isForgotten } from "../heads/entry.js";
import { merged } from "../heads/merged.js";
import { TableReader } from "../heads/table-reader.js";
import type { ListedTable } from "../manifest.js";
import type { Packs } from "../packs/packs.js";
import type { PackSurvey } from "./pack-survey.js";

/** How the head tables of a manifest compare with the packs that count. */
export interface TableSurvey {
  /** The names of the tables that are damaged or missing. */
  readonly damaged: readonly string[];
  /** Whether they have the head of every path that the packs have. */
  readonly isComplete: boolean;
  /** The heads that no pack has. The tables are their only trace. */
  readonly lost: ReadonlyMap<FilePath, PackedHead>;
}

export async function surveyTables(
  packs: Packs,
  tables: readonly ListedTable[],
  survey: PackSurvey,
): Promise<TableSurvey> {
  const reader = new TableReader(packs);
  const damaged = new Set<string>();
  async function* rowsOf(table: ListedTable) {
    try {
      yield* reader.scan(table, { onDamage: () => damaged.add(table.name) });
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      damaged.add(table.name);
    }
  }
  const lost = new Map<FilePath, PackedHead>();
  let lacking = 0;
  for (const { head } of survey.paths.values()) lacking += Number(head !== undefined);
  for await (const rows of merged(tables.map(rowsOf)))
    for (const { path, operation, revision } of rows.filter((row) => !isForgotten(row)).map(fromRow)) {
      const packed = survey.paths.get(path)?.head;
      if (packed && revision >= packed.revision) lacking -= 1;
      if (revision > (packed?.revision ?? 0)) lost.set(path, { operation, revision });
    }
  return { damaged: [...damaged], isComplete: lacking === 0, lost };
}
