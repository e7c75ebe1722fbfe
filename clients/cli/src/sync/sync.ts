import * as library from "@safefile/client";
import { type CommandContext, volumePath } from "../command-context.js";
import { type ExcludeFlags, excludesOf } from "../excludes.js";
import { CliError, EXIT } from "../failure.js";
import { leftOutLine, leftOutSentence } from "../left-out.js";
import { ownersDocument } from "../shown.js";
import { listChanges, listNarrowed, type ReportFlags, summaryOf } from "./report.js";
import { explained, observed, type TransferFlags } from "./transfer.js";

export interface SyncFlags extends ExcludeFlags, TransferFlags, ReportFlags {
  readonly delete?: boolean;
  readonly allowEmpty?: boolean;
  readonly times: boolean;
  readonly inBatches?: boolean;
}

/** `sync LOCAL PATH` */
export async function sync(context: CommandContext, local: string, typed: string, flags: SyncFlags): Promise<void> {
  const root = volumePath(typed);
  const isExcluded = await excludesOf(context, { path: root, local }, flags);
  const options = { ...flags, ...observed(context), labels: flags.label, isExcluded };
  const { summary, leftOut, hasInvalidName, keptClosed } = await library
    .sync(context.client, local, root, options)
    .then(
      (summary) => ({ summary, leftOut: [], hasInvalidName: false, keptClosed: [] }),
      (error: unknown) => {
        if (error instanceof library.IncompleteSyncError) return error;
        throw explained(error, context);
      },
    );
  const { changes, results } = summary;
  const { output } = context;
  await listChanges(context, changes, flags);
  for (const entry of leftOut) {
    await output.item({ event: "left_out", ...entry });
    output.note(`safefile: ${leftOutLine(entry)}`);
  }
  for (const entry of keptClosed) {
    await output.item({ event: "kept_closed", ...entry });
    output.note(`safefile: ${entry.path}: stays closed: ${entry.reason}`);
  }
  const narrowed = await listNarrowed(context, changes, flags);
  const { document, line } = summaryOf(summary, flags);
  const operationIds = flags.dryRun ? [] : results.map(({ operationId }) => operationId);
  const undos = operationIds.toReversed().map((id) => output.proposal`undo --operation ${id} --keep-times`);
  const undo = undos.length > 0 ? `; undo with ${undos.join(", then ")}` : "";
  await output.item(
    { ...document, ...ownersDocument(...results), ...narrowed, leftOut: leftOut.length, operationIds },
    `${root || "."}: ${line}${undo}`,
  );
  output.warn(results.flatMap(({ warnings }) => warnings));
  const advice = hasInvalidName ? " `safefile adopt` shortens a name whose path is too long." : "";
  if (leftOut.length > 0) throw new CliError(`${leftOutSentence(leftOut.length)}${advice}`, EXIT.partial);
  if (keptClosed.length > 0)
    throw new CliError(
      `The sync does not open ${keptClosed.length === 1 ? "the directory" : "the directories"} named above. Move or close the entry that is named, or open the directory with \`safefile chmod\`.`,
      EXIT.partial,
    );
}
