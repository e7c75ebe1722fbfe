/** Dispatches `restore` to a rollback, an undelete or a restore job, depending on the options and the path's state. */
import { type DeletedEntry, type DeletionSummary, FileType, isReason } from "@safefile/client";
import { releaseOf } from "@safefile/client/internal/paths/release-link";
import { isWithin } from "#services/model/paths/path.js";
import { openAlarms } from "../capture/open-alarms.js";
import { rollback } from "../change.js";
import { type CommandContext, count, filePath, volumePath } from "../command-context.js";
import { asOfFrom } from "../commands/point.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import type { RevisionName } from "../revision-name.js";
import { undelete } from "../revisions.js";
import { msOf } from "../shown.js";
import { type RestoreFlags, restoreAt } from "./restore.js";

type Flags = RestoreFlags & { readonly revision?: RevisionName };

/** `restore PATH` */
export async function restore(context: CommandContext, typed: string, flags: Flags): Promise<void> {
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
  const deletion = () => client.history.deletion(path, { signal, deadlineMs: context.timeoutMs });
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
): Promise<void> {
  const { output } = context;
  if (gone.goodSnapshot && mayRescue(flags))
    return await rescue(context, path, gone.goodSnapshot, { ...flags, tree: true });
  const pointMs = msOf(gone.restoreTime!);
  output.note(`${shownName(path)} was a directory. It comes back as it was before its deletion.`);
  const failure = await restoreAt(context, path, { ...flags, asOf: new Date(pointMs), tree: true }).catch(
    (error: unknown) => {
      // Return a "not found" or "partial" error instead of throwing it. Successive captures may each have recorded a
      // part of the directory's deletion. This restore brings back only the last part, which may contain no file at
      // all. The code below then prints the commands that restore the earlier parts, and otherwise rethrows the error.
      if (error instanceof CliError && (error.exitCode === EXIT.notFound || error.exitCode === EXIT.partial))
        return error;
      throw error;
    },
  );
  const files = Number(gone.filesDeletedEarlier);
  if (files > 0)
    output.doubt(
      path,
      `${count(files, "file")} had been deleted earlier; ${output.proposal`ls ${path} -r -l --deleted`} lists what is still gone`,
    );
  const details = gone.earlierTimes.map((time) => commandOf(context, path, msOf(time), flags));
  if (details.length === 0 && !failure) return;
  if (details.length === 0) throw failure;
  if (failure?.exitCode === EXIT.partial) output.note(`safefile: ${failure.message}`);
  const sentence = `Earlier captures had already found files of ${shownName(path)} deleted, so this may be only the last part of it. To add the rest, run:`;
  throw new CliError(sentence, EXIT.partial, { details });
}

function commandOf({ output }: CommandContext, path: string, pointMs: number, flags: RestoreFlags): string {
  const options = Object.entries({
    "as-of": new Date(pointMs).toISOString(),
    to: flags.to,
    include: flags.include,
    exclude: flags.exclude,
    "exclude-from": flags.excludeFrom,
  }).flatMap(([name, given = []]) => [given].flat().map((value) => ({ name, value })));
  const end = ` --overwrite never${flags.keepTimes ? " --keep-times" : ""}${flags.dryRun ? " --dry-run" : ""}`;
  const texts = ["restore ", ...options.map(({ name }) => ` --${name} `), end];
  return output.proposal(Object.assign(texts, { raw: texts }), path, ...options.map(({ value }) => value));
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
