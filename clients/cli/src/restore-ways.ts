/** `restore` is the one way back for a path. What it is given, and what is at the path, choose the call. */
import { type DeletedEntry, FileType, isReason, RevisionKind } from "@safefile/client";
import { rollback } from "./change.js";
import { type CommandContext, count, filePath, volumePath } from "./command-context.js";
import { asOfFrom } from "./commands/point.js";
import { CliError, EXIT } from "./failure.js";
import { shownName } from "./names.js";
import { type RestoreFlags, restoreAt } from "./restore.js";
import { commandsForRest } from "./restore-rest.js";
import type { RevisionName } from "./revision-name.js";
import { undelete } from "./revisions.js";
import { msOf } from "./shown.js";
import { releaseOf } from "./sync/releases.js";

type Flags = RestoreFlags & { readonly revision?: RevisionName };

/** `restore PATH` */
export async function restore(context: CommandContext, typed: string, flags: Flags): Promise<void> {
  const { client, output, signal } = context;
  if (flags.revision) return await restoreRevision(context, filePath(typed), flags.revision, flags);
  if (asOfFrom(flags)) return await restoreAt(context, typed, flags);
  const path = volumePath(typed);
  const live = await client.stat(path, { signal }).catch((error: unknown) => {
    if (!isReason(error, "PATH_NOT_FOUND")) throw error;
  });
  if (live) {
    const details = [`${output.proposal`log ${path}`} lists its changes.`];
    const isDirectory = live.type === FileType.DIRECTORY;
    if (isDirectory) details.push(`${output.proposal`ls ${path} --deleted`} lists what is gone from it.`);
    if (releaseOf(path, live))
      details.push(`${output.proposal`releases ${path} --back`} switches to the release before.`);
    const ways = `${isDirectory ? "" : "--revision, "}--as-of, --as-of-operation or --snapshot`;
    const sentence = `${shownName(path || ".")} exists. Give the point to go back to with ${ways}.`;
    throw new CliError(sentence, EXIT.usage, { details });
  }
  const gone = await goneAt(context, path);
  if (gone.file) return await restoreFile(context, gone.file, flags);
  await restoreDirectory(context, path, gone, flags);
}

async function restoreDirectory(context: CommandContext, path: string, gone: Gone, flags: Flags): Promise<void> {
  const { output } = context;
  const pointMs = gone.deletedMs === undefined ? context.now().getTime() : gone.deletedMs - 1;
  output.note(`${shownName(path)} was a directory. It comes back as it was before its deletion.`);
  const failure = await restoreAt(context, path, { ...flags, asOf: new Date(pointMs), tree: true }).catch(
    (error: unknown) => {
      // The last part of a deletion may have had no file.
      if (error instanceof CliError && (error.exitCode === EXIT.notFound || error.exitCode === EXIT.partial))
        return error;
      throw error;
    },
  );
  const earlierIn = ({ deletions }: Gone) => deletions.filter(({ lastMs, files }) => lastMs <= pointMs && files > 0);
  let earlier = earlierIn(gone);
  // One capture may be several operations, and all of them have been taken back.
  if (earlier.length > 0 && flags.watch && !flags.dryRun && flags.to === undefined)
    earlier = earlierIn(await goneAt(context, path));
  const files = earlier.reduce((sum, each) => sum + each.files, 0);
  if (files > 0)
    output.doubt(
      path,
      `${count(files, "file")} had been deleted earlier; ${output.proposal`ls ${path} -r -l --deleted`} lists what is still gone`,
    );
  const outsideMs = earlier.flatMap(({ isOutside, lastMs }) => (isOutside ? lastMs : []));
  const details = await commandsForRest(context, path, outsideMs, pointMs, flags);
  if (details.length === 0 && !failure) return;
  if (details.length === 0) throw failure;
  if (failure?.exitCode === EXIT.partial) output.note(`safefile: ${failure.message}`);
  const sentence = `Earlier captures had already found files of ${shownName(path)} deleted, so this may be only the last part of it. To add the rest, run:`;
  throw new CliError(sentence, EXIT.partial, { details });
}

/** It may be several operations. */
interface Deletion {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly files: number;
  /** Another program made it, and its times say when it was found. */
  readonly isOutside: boolean;
}

interface Gone {
  /** Set if the path was a file last. */
  readonly file?: DeletedEntry;
  /** When the deletion of a directory began. Undefined if no capture has seen it yet. */
  readonly deletedMs?: number;
  /** Of all that is gone there, newest first. */
  readonly deletions: readonly Deletion[];
}

async function goneAt({ client, signal }: CommandContext, path: string): Promise<Gone> {
  const deletions = new Map<string, Deletion>();
  let [file, isUncaptured]: [DeletedEntry | undefined, boolean] = [undefined, false];
  for await (const entry of client.history.deleted(path, { recursive: true, signal })) {
    const { deletion, type } = entry;
    if (entry.path === path && type !== FileType.DIRECTORY) {
      file = entry;
      continue;
    }
    isUncaptured ||= !deletion && type !== FileType.DIRECTORY;
    if (!deletion?.createTime) continue;
    const [key, ms] = [deletion.labels["tree-job"] ?? deletion.operationId, msOf(deletion.createTime)];
    const { firstMs = ms, lastMs = ms, files = 0 } = deletions.get(key) ?? {};
    const counted = files + (type === FileType.DIRECTORY ? 0 : 1);
    const isOutside = deletion.outside || deletion.kind === RevisionKind.EXTERNAL_DELETE;
    deletions.set(key, { firstMs: Math.min(firstMs, ms), lastMs: Math.max(lastMs, ms), files: counted, isOutside });
  }
  const newestFirst = [...deletions.values()].sort((left, right) => right.lastMs - left.lastMs);
  // The name may have been a file and a directory in turn.
  const fileMs = file?.deletion?.createTime ? msOf(file.deletion.createTime) : Number.POSITIVE_INFINITY;
  if (file && !isUncaptured && fileMs >= (newestFirst[0]?.lastMs ?? 0)) return { file, deletions: [] };
  const deletedMs = isUncaptured ? undefined : newestFirst[0]?.firstMs;
  return { ...(deletedMs && { deletedMs }), deletions: newestFirst };
}

async function restoreFile(context: CommandContext, { path, last }: DeletedEntry, flags: Flags): Promise<void> {
  if (!last) throw new CliError(`No content of ${shownName(path)} is kept. Nothing was changed.`, EXIT.notFound);
  if (flags.to !== undefined || flags.dryRun || flags.keepTimes)
    return await restoreRevision(context, path, { number: Number(last.revision) }, flags, true);
  refuseTreeOptions(path, flags);
  await undelete(context, path, { ...flags, revision: undefined });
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
    [`--overwrite ${overwrite}`]: overwrite.startsWith("if-"),
  }).find(([, value]) => value);
  if (given)
    throw new CliError(
      `${given[0]} does not apply to one revision of ${shownName(path)}. Nothing was done.`,
      EXIT.usage,
    );
}
