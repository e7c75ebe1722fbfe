import type { OperationId } from "../../model/operation.js";
import { shownName } from "../../volume/store/history-root.js";
import { describeBad, filesToSalvage, findBadBlocks, type SalvageContext, salvage } from "../salvage/salvage.js";
import { holdsContents } from "../salvage/store-files.js";
import type { Report } from "./report.js";

/** Reads the store before anything is changed, so that a failing volume ends the repair here. */
export async function surveyBlocks(context: SalvageContext, readsContents: boolean, report: Report): Promise<void> {
  for (const name of await findBadBlocks(context, (each) => readsContents || !holdsContents(each)))
    report.note(`${shownName(context.volume, name)} cannot be opened. Check the file system`);
}

/** Salvages the files with bad blocks that the other steps have not replaced. */
export async function salvageAll(context: SalvageContext, nextOperation: () => OperationId, report: Report) {
  for await (const [name, file] of filesToSalvage(context))
    await report.step(
      `replace a file by a copy with zeros, and keep the original in found/: ${describeBad(context.volume, name, file)}`,
      () => salvage(context, name, file, nextOperation()),
    );
}
