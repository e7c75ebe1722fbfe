import { fromRow, isForgotten } from "../../history/heads/entry.js";
import { mergeSorted } from "../../history/heads/merged.js";
import { TableReader } from "../../history/heads/table-reader.js";
import { numberOf } from "../../history/manifest/manifests.js";
import { isPackDamage } from "../../history/packs/failures.js";
import { PACKS_DIRECTORY, type PackRef, PackRefusedError } from "../../history/packs/pack.js";
import { refOf } from "../../history/packs/pack-file.js";
import type { Packs } from "../../history/packs/packs.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { listed } from "./files.js";
import type { JournalSurvey } from "./journal-survey.js";
import type { PackSurvey } from "./pack-survey.js";

const TABLE = /^[0-9]{1,15}\..+\.heads$/;

/** How a manifest's head tables (each path's newest revision) compare with the packs that the repair has chosen. */
export interface TableSurvey {
  /** The names of the tables that are damaged or missing. */
  readonly damaged: readonly string[];
  /** Whether the tables list the newest revision of every path in the packs. */
  readonly isComplete: boolean;
  /** The newest revisions that the tables list but no pack contains. Only the tables show that they existed. */
  readonly lost: ReadonlyMap<FilePath, HeadEntry>;
}

/**
 * Returns the readable head tables in `history/packs/`, oldest first. Used when the manifest that listed them is lost.
 */
export async function tablesLeft(packs: Packs): Promise<PackRef[]> {
  const tables: PackRef[] = [];
  for (const name of (await listed(packs.volume, PACKS_DIRECTORY)).filter((each) => TABLE.test(each)))
    try {
      const table = await refOf(packs.volume, name);
      await packs.file(table);
      tables.push(table);
    } catch (error) {
      if (!isPackDamage(error) && !(error instanceof PackRefusedError)) throw error;
    }
  return tables.sort((left, right) => numberOf(left.name) - numberOf(right.name));
}

export async function surveyTables(packs: Packs, tables: readonly PackRef[], survey: PackSurvey): Promise<TableSurvey> {
  const reader = new TableReader(packs);
  const damaged = new Set<string>();
  async function* rowsOf(table: PackRef) {
    try {
      yield* reader.scan(table, { onDamage: () => damaged.add(table.name) });
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      damaged.add(table.name);
    }
  }
  const lost = new Map<FilePath, HeadEntry>();
  let lacking = 0;
  for (const { head } of survey.paths.values()) lacking += Number(head !== undefined);
  for await (const rows of mergeSorted(tables.map(rowsOf)))
    for (const entry of rows.filter((row) => !isForgotten(row)).map(fromRow)) {
      const { path, revision } = entry;
      const packed = survey.paths.get(path)?.head;
      if (packed && revision >= packed.revision) lacking -= 1;
      if (revision > (packed?.revision ?? 0)) lost.set(path, entry);
    }
  return { damaged: [...damaged], isComplete: lacking === 0, lost };
}

/**
 * Returns a test for whether a packed change was erased on purpose. That is the case if a later head table marks its
 * path as forgotten. A crash right after an erasure leaves the old packs behind. If the manifest is lost too, only
 * these marks keep a repair from bringing the erased paths back.
 */
export async function forgottenIn(packs: Packs, journals: JournalSurvey) {
  const marks = new Map<FilePath, { readonly generation: number; readonly revision: number }>();
  const reader = new TableReader(packs);
  for (const table of await tablesLeft(packs))
    for await (const rows of reader.scan(table, { onDamage: () => undefined }))
      for (const { path, operation, revision } of rows.filter(isForgotten).map(fromRow)) {
        // Ignore the mark if a journaled change builds on the revision to be erased. The erasure then never committed.
        if (!journals.changesOf(path).some(({ baseOperation }) => baseOperation === operation))
          marks.set(path, { generation: numberOf(table.name), revision });
      }
  return (pack: string, { path, last }: { readonly path: FilePath; readonly last: number }): boolean => {
    const mark = marks.get(path);
    return mark !== undefined && numberOf(pack) <= mark.generation && last <= mark.revision;
  };
}
