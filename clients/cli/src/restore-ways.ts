/** `restore` is the one way back for a path. What it is given, and what is at the path, choose the call. */
import { type DeletedEntry, FileType, isReason } from "@safefile/client";
import { rollback } from "./change.js";
import { type CommandContext, count, filePath, volumePath } from "./command-context.js";
import { asOfFrom } from "./commands/point.js";
import { CliError, EXIT } from "./failure.js";
import { shownName } from "./names.js";
import { type RestoreFlags, restoreAt } from "./restore.js";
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
  const asOf = gone.deletedMs === undefined ? context.now() : new Date(gone.deletedMs - 1);
  output.note(`${shownName(path)} was a directory. It comes back as it was before its deletion.`);
  await restoreAt(context, path, { ...flags, asOf, tree: true });
  if (gone.earlier > 0)
    output.doubt(
      path,
      `${count(gone.earlier, "file")} had been deleted earlier; ${output.proposal`ls ${path} -r -l --deleted`} lists what is still gone`,
    );
}

interface Gone {
  /** Set if the path was a file last. */
  readonly file?: DeletedEntry;
  /** When the deletion of a directory began. Undefined if no capture has seen it yet. */
  readonly deletedMs?: number;
  /** How many files had gone before that. */
  readonly earlier: number;
}

async function goneAt({ client, signal }: CommandContext, path: string): Promise<Gone> {
  /** The first and last time of each deletion, which may be several operations, and how many files it took. */
  const deletions = new Map<string, { firstMs: number; lastMs: number; files: number }>();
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
    deletions.set(key, { firstMs: Math.min(firstMs, ms), lastMs: Math.max(lastMs, ms), files: counted });
  }
  const newestFirst = [...deletions.values()].sort((left, right) => right.lastMs - left.lastMs);
  // The name may have been a file and a directory in turn.
  const fileMs = file?.deletion?.createTime ? msOf(file.deletion.createTime) : Number.POSITIVE_INFINITY;
  if (file && !isUncaptured && fileMs >= (newestFirst[0]?.lastMs ?? 0)) return { file, earlier: 0 };
  const deletedMs = isUncaptured ? undefined : newestFirst[0]?.firstMs;
  const earlier = newestFirst.filter(({ lastMs }) => deletedMs === undefined || lastMs < deletedMs);
  return { ...(deletedMs && { deletedMs }), earlier: earlier.reduce((sum, { files }) => sum + files, 0) };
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
