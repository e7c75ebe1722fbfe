import { fromRow, isForgotten } from "../../history/heads/entry.js";
import { TableReader } from "../../history/heads/table-reader.js";
import { numberOf } from "../../history/manifest/manifests.js";
import type { Packs } from "../../history/packs/packs.js";
import type { FilePath } from "../../model/path.js";
import type { JournalSurvey } from "./journal-survey.js";
import { tablesLeft } from "./table-survey.js";

/**
 * The paths that head tables mark as forgotten. A crash after that swap leaves their old packs, and without a manifest
 * only these marks tell them from packs that count.
 */
export class ForgottenPaths {
  private readonly marks = new Map<FilePath, { readonly generation: number; readonly revision: number }>();

  /** Adds what reads of all tables in `history/packs/`. */
  async read(packs: Packs, journals: JournalSurvey): Promise<void> {
    const reader = new TableReader(packs);
    for (const table of await tablesLeft(packs))
      for await (const rows of reader.scan(table, { onDamage: () => undefined }))
        for (const { path, operation, revision } of rows.filter(isForgotten).map(fromRow)) {
          // A change that builds on the deletion shows that the table has never counted.
          if (!journals.changesOf(path).some(({ baseOperation }) => baseOperation === operation))
            this.marks.set(path, { generation: numberOf(table.name), revision });
        }
  }

  /** Whether a change in the pack `name` is from before its path was forgotten. */
  has(name: string, { path, last }: { readonly path: FilePath; readonly last: number }): boolean {
    const mark = this.marks.get(path);
    return mark !== undefined && numberOf(name) <= mark.generation && last <= mark.revision;
  }
}
