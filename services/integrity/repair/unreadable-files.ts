import { EMPTY } from "../../history/manifest/manifest.js";
import type { OperationId } from "../../model/operation.js";
import { shownName } from "../../volume/store/history-root.js";
import { heal } from "../../volume/store/originals.js";
import { describeBad, filesToSalvage, findBadBlocks, type SalvageContext, salvage } from "../salvage/salvage.js";
import { holdsContents } from "../salvage/store-files.js";
import { describeHealable, healable } from "../verify/healing.js";
import { surveyManifests } from "./manifest-survey.js";
import type { Report } from "./report.js";

/** Reads the store before anything is changed, so that a failing volume ends the repair here. */
export async function surveyBlocks(
  context: SalvageContext,
  { readsContents, hasMirror }: { readsContents: boolean; hasMirror: boolean },
  report: Report,
): Promise<void> {
  for (const name of await findBadBlocks(context, (each) => readsContents || !holdsContents(each), !hasMirror))
    report.note(`${shownName(context.volume, name)} cannot be opened. Check the file system`);
}

/** Fills the zeros that earlier salvages have left, as far as the originals read again. */
export async function healAll({ volume, badBlocks }: SalvageContext, recordBytesMax: number, report: Report) {
  const manifest = async () => (await surveyManifests(volume)).current?.manifest ?? EMPTY;
  const context = {
    volume: badBlocks.volume,
    zeroFilled: volume,
    recordBytesMax,
    manifest,
    read: async () => undefined,
  };
  const before = report.steps.length;
  for await (const original of healable(context))
    await report.step(`heal a file: ${describeHealable(volume, original)}`, () => heal(badBlocks.volume, original));
  if (report.dryRun && report.steps.length > before) report.note("the lines below do not count on those blocks");
}

/** Salvages the files with bad blocks that the other steps have not replaced. */
export async function salvageAll(context: SalvageContext, nextOperation: () => OperationId, report: Report) {
  for await (const [name, file] of filesToSalvage(context))
    await report.step(
      `replace a file by a copy with zeros, and keep the original in found/: ${describeBad(context.volume, name, file)}`,
      () => salvage(context, name, file, nextOperation()),
    );
}
