/** Dispatches `restore` to a rollback, an undelete or a restore job, depending on the options and the path's state. */

import { type DeletedEntry, type DeletionSummary, FileType, isReason } from "@safefile/client";
import { releaseOf } from "@safefile/client/internal/paths/release-link";
import { isWithin } from "#services/model/paths/path.js";
import { openAlarms } from "../capture/open-alarms.js";
import { rollback } from "../change.js";
import { baseName, type CommandContext, count, filePath, volumePath } from "../command-context.js";
import { asOfFrom } from "../commands/point.js";
import { CliError, EXIT } from "../failure.js";
import { isLastingRefusal } from "../lasting-refusal.js";
import { shownName } from "../names.js";
import { noteLinksIn } from "../outward-links.js";
import type { RevisionName } from "../revision-name.js";
import { undelete } from "../revisions.js";
import { msOf } from "../shown.js";
import { type RestoreFlags, restoreAt } from "./restore.js";

type Flags = RestoreFlags & { readonly revision?: RevisionName };

/** `restore PATH` */
export async function restore(context: CommandContext, typed: string, flags: Flags): Promise<void> {
  const isInto = flags.to?.endsWith("/") && (await isOneFile(context, volumePath(typed), flags));
  await dispatch(context, typed, isInto ? { ...flags, to: flags.to + baseName(volumePath(typed)) } : flags);
  if (flags.to !== undefined && !isInto && flags.watch && !flags.dryRun)
    await noteLinksIn(context, volumePath(flags.to));
}

/** Whether the restore is of a file or link. If the service cannot tell, the restore itself says why. */
async function isOneFile({ client, signal, timeoutMs }: CommandContext, path: string, flags: Flags): Promise<boolean> {
  if (flags.revision || flags.tree) return !flags.tree;
  const asOf = asOfFrom(flags);
  try {
    if (asOf) return (await client.history.stat(path, asOf, { signal })).type !== FileType.DIRECTORY;
    return (await client.history.deletion(path, { signal, deadlineMs: timeoutMs })).file !== undefined;
  } catch (error) {
    if (!isLastingRefusal(error)) throw error;
    return false;
  }
}

async function dispatch(context: CommandContext, typed: string, flags: Flags): Promise<void> {
  const { client, output, signal } = context;
  if (flags.saveTo !== undefined && !flags.makeRoom)
    throw new CliError("--save-to goes only with --make-room. Nothing was done.", EXIT.usage);
  if (flags.rescue && flags.snapshot === undefined)
    throw new CliError("--rescue needs the --snapshot that `safefile incidents` names. Nothing was done.", EXIT.usage);
  if (flags.revision) return await restoreRevision(context, filePath(typed), flags.revision, flags);
  if (asOfFrom(flags)) return await restoreAt(context, typed, flags);
  const path = volumePath(typed);
  const live = await client.stat(path, { signal }).catch((error: unknown) => {
    if (!isReason(error, "PATH_NOT_FOUND")) throw error;
  });
  const deletion = (within = false) => client.history.deletion(path, { within, signal, deadlineMs: context.timeoutMs });
  const mayFill = live?.type === FileType.DIRECTORY && path !== "" && flags.to === undefined;
  if (mayFill && flags.overwrite === "never")
    return await restoreDirectory(context, path, await deletion(true), flags, true);
  if (live && releaseOf(path, live.linkTarget)) {
    // The link exists, but its release may be deleted. If it is not, the service refuses the question.
    const gone = await deletion().catch((error: unknown) => {
      if (!isReason(error, "ARGUMENT_INVALID")) throw error;
    });
    if (gone?.restoreTime) return await restoreDirectory(context, path, gone, flags);
  }
  if (live) {
    const details = [`${output.proposal`log ${path}`} lists its changes.`];
    const isDirectory = live.type === FileType.DIRECTORY;
    if (isDirectory) details.push(`${output.proposal`ls ${path} --deleted`} lists what is gone from it.`);
    if (mayFill)
      details.push(`${output.proposal`restore ${path} --overwrite never`} brings back what was deleted in it last.`);
    if (releaseOf(path, live.linkTarget))
      details.push(`${output.proposal`releases ${path} --back`} switches to the release before.`);
    const [open] = (await openAlarms(context, path)).filter((each) => isWithin(path, each.path)).reverse();
    const snapshot = open?.alarm?.snapshot;
    if (snapshot && !isDirectory && mayRescue(flags)) return await rescue(context, path, snapshot, flags);
    if (snapshot)
      details.push(
        `An alarm is open: ${output.proposal`restore ${path} --snapshot ${snapshot} --rescue --keep-times`} takes back its damage.`,
      );
    const ways = `${isDirectory ? "" : "--revision, "}--as-of, --as-of-operation or --snapshot`;
    const sentence = `${shownName(path || ".")} exists. Give the point to go back to with ${ways}.`;
    throw new CliError(sentence, EXIT.usage, { details });
  }
  const gone = await deletion();
  if (gone.file) return await restoreFile(context, gone.file, gone.soundRevision, flags);
  await restoreDirectory(context, path, gone, flags);
}

const mayRescue = ({ to, deleteExtra, overwrite = "always" }: Flags): boolean =>
  to === undefined && !deleteExtra && overwrite === "always";

async function rescue(context: CommandContext, path: string, snapshot: string, flags: Flags): Promise<void> {
  context.output.note(`An alarm is open, so ${shownName(path)} goes back to its last state before any damage.`);
  await restoreAt(context, path, { ...flags, snapshot, rescue: true });
}

async function restoreDirectory(
  context: CommandContext,
  path: string,
  gone: DeletionSummary,
  flags: Flags,
  exists = false,
): Promise<void> {
  const { output } = context;
  if (gone.goodSnapshot && mayRescue(flags))
    return await rescue(context, path, gone.goodSnapshot, { ...flags, tree: true });
  const pointMs = msOf(gone.restoreTime!);
  output.note(
    exists
      ? `${shownName(path)} exists. What was deleted in it last comes back, and all else stays.`
      : `${shownName(path)} was a directory. It comes back as it was before its deletion.`,
  );
  const files = Number(gone.filesDeletedEarlier);
  const undelete = gone.earlierTimes.length > 0;
  if (files > 0)
    output.doubt(
      path,
      `${count(files, "file")} had been deleted earlier; ${output.proposal`ls ${path} -r -l --deleted`} lists what is still gone`,
    );
  await restoreAt(context, path, { ...flags, asOf: new Date(pointMs), tree: true, undelete });
}

async function restoreFile(
  context: CommandContext,
  { path, last }: DeletedEntry,
  sound: bigint,
  flags: Flags,
): Promise<void> {
  if (!last) throw new CliError(`No content of ${shownName(path)} is kept. Nothing was changed.`, EXIT.notFound);
  if (flags.to !== undefined || flags.dryRun || flags.keepTimes) {
    if (sound)
      context.output.warn([
        `Revision ${last.revision} has the damage of an alarm, so this is revision ${sound}, the last one before the damage.`,
      ]);
    return await restoreRevision(context, path, { number: Number(sound || last.revision) }, flags, true);
  }
  refuseTreeOptions(path, flags);
  await undelete(context, path, flags);
}

async function restoreRevision(
  context: CommandContext,
  path: string,
  name: RevisionName,
  flags: Flags,
  isGone = false,
) {
  refuseTreeOptions(path, flags);
  const { path: source = path, number } = name;
  const target = flags.to === undefined ? path : filePath(flags.to);
  if (flags.keepTimes && source !== target)
    throw new CliError("With --keep-times, give a file another name by --as-of. Nothing was changed.", EXIT.usage);
  const mustBeNew = flags.overwrite === "never" || (isGone && target === path);
  const options = { ...flags, ...(mustBeNew && { ifRevision: 0 }) };
  await rollback(context, target, { path: source, number }, options);
}

function refuseTreeOptions(path: string, flags: Flags): void {
  const { include, exclude, excludeFrom, deleteExtra, overwrite = "always" } = flags;
  const given = Object.entries({
    "--include": include,
    "--exclude": exclude,
    "--exclude-from": excludeFrom,
    "--delete-extra": deleteExtra,
    "--make-room": flags.makeRoom,
    [`--overwrite ${overwrite}`]: overwrite.startsWith("if-"),
  }).find(([, value]) => value);
  if (given)
    throw new CliError(
      `${given[0]} does not apply to one revision of ${shownName(path)}. Nothing was done.`,
      EXIT.usage,
    );
}
