import { stat } from "node:fs/promises";
import * as library from "@safefile/client";
import { asHint } from "#services/model/async/hint.js";
import { type CommandContext, filePath } from "../command-context.js";
import { type ExcludeFlags, excludesOf } from "../excludes.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { UMASK } from "../local-rights.js";
import { onDisk } from "../names.js";
import { ownersDocument } from "../shown.js";
import { listChanges, type ReportFlags, summaryOf } from "./report.js";
import { explained, observed, type TransferFlags } from "./transfer.js";

export interface DeployFlags extends ExcludeFlags, Omit<TransferFlags, "requestId">, ReportFlags {
  readonly keep: number;
  readonly times: boolean;
  readonly allowEmpty?: boolean;
  readonly replaceDirectory?: boolean;
}

/** `deploy LOCAL PATH` */
export async function deploy(context: CommandContext, local: string, typed: string, flags: DeployFlags): Promise<void> {
  const path = filePath(typed);
  const isExcluded = await excludesOf(context, { path, local }, flags);
  // The directories above the releases must let in all who may enter the tree.
  const umask = UMASK & ~((await asHint(stat(onDisk(local))))?.mode ?? 0);
  const options = { ...flags, ...observed(context), labels: flags.label, isExcluded, umask };
  const { client, output } = context;
  const deployed = await library.deploy(client, local, path, options).catch((error: unknown) => {
    throw explained(error, context);
  });
  const { release, previous, removed, results, removalError } = deployed;
  const failure = removalError !== undefined && failureOf(removalError, context.address).message;
  const { document, line } = summaryOf(deployed, flags);
  if (!deployed.isNew) {
    await output.item(
      { ...document, release, switched: false, removed },
      `${path} is release ${release} already${removalText(removed, flags)}`,
    );
    if (failure) throw new CliError(`An old release stays: ${failure}`, EXIT.partial);
    return;
  }
  await listChanges(context, deployed.changes, flags);
  output.warn(results.flatMap(({ warnings }) => warnings));
  const back = previous && !flags.dryRun ? `; go back with ${output.proposal`releases ${path} --back`}` : "";
  await output.item(
    {
      ...document,
      ...ownersDocument(...results),
      release,
      previous: previous ?? null,
      switched: !flags.dryRun,
      removed,
    },
    `${path} ${flags.dryRun ? "would be" : "is"} release ${release}: ${line}${removalText(removed, flags)}${back}`,
  );
  if (failure) throw new CliError(`The switch is done, but an old release stays: ${failure}`, EXIT.partial);
}

const removalText = (removed: readonly number[], { dryRun }: DeployFlags): string =>
  removed.length > 0 ? `; ${dryRun ? "would delete" : "deleted"} release ${removed.join(", ")}` : "";
