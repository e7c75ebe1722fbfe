/**
 * How a file that moves keeps its inode, and so what a program writes to it through an open descriptor. Mostly a second
 * name of it is staged. Where the kernel refuses that, a copy is published first, and the file then takes the copy's place
 * instead of being unlinked. Either way it is always at one of its paths (I2).
 */
import { ChangedMeanwhileError } from "../../errors/index.js";
import { eachOf } from "../../model/each.js";
import type { OperationId } from "../../model/operation.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import type { Warnings } from "../../model/warnings.js";
import { ignoreNotPlain, type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { ignoreDamage } from "./heads.js";

/** Linux refuses a link to another user's file that the service may not write, and some file systems have no links. */
const NO_LINK = ["EPERM", "EACCES", "EMLINK", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];
const PARALLEL = 16;
/** A copy gets the time of its file to within this. */
const TIME_ERROR_NS = 2_000;

/** A live file by its path and inode. */
export type Identified = Pick<PathChange, "path" | "inode">;

/** Gives a live file the staged name `name`, too. False if the kernel refuses. Throws if another file has its path now. */
export async function linkMoved(volume: Volume, { path, inode }: Identified, name: Name): Promise<boolean> {
  await using live = await unless(["ENOENT"], volume.locate(path));
  // EEXIST answers the repetition of a call whose reply was lost.
  if (live && !(await succeeded(succeeded(volume.link(live, name), ["EEXIST", "ENOENT"]), NO_LINK))) return false;
  const linked = await volume.stat(name);
  if (linked?.type !== "file" || linked.inode !== inode) throw new ChangedMeanwhileError({ path });
  return true;
}

/** Whether `change` is the source of a move whose target gets a copy first. It then has the inode of that copy. */
export const followsCopy = ({ movedTo, inode }: PathChange): boolean => movedTo !== undefined && inode !== 0n;

/** The files of `record` that follow a copy, as they should be at their targets. */
export const followersIn = (record: OperationRecord): Identified[] =>
  record.changes.filter(followsCopy).flatMap(({ movedTo }) => (movedTo && changeOf(record, movedTo.path)) ?? []);

/**
 * For the file that the source of a move has given up to the control name `taken`. Returns whether its target has that
 * very file now. `taken` goes before any replica passes on the target's baton, so a late publisher renames nothing (I3).
 */
export async function deliver(
  { volume, journals }: { readonly volume: Volume; readonly journals: Journals },
  operation: OperationId,
  source: PathChange,
  taken: Name,
): Promise<boolean> {
  const path = source.movedTo?.path;
  const file = path && (await volume.stat(taken));
  if (!path || !file || file.type !== "file") return false;
  await volume.refresh(path);
  const found = await unless(["ENOENT"], volume.find(path)).catch(ignoreNotPlain);
  await using live = found?.live;
  const there = found?.stat;
  if (there?.inode === file.inode) return true;
  if (!live || !followsCopy(source) || there?.inode !== source.inode) return false;
  const record = await journals.find(operation, path).catch(ignoreDamage);
  const { inode, mtimeNs = 0n, content } = (record && changeOf(record, path)) ?? {};
  // Another program may have replaced the source, or have written to the copy.
  const isUntouched =
    content?.sizeBytes === there.sizeBytes && Math.abs(Number(mtimeNs - there.mtimeNs)) <= TIME_ERROR_NS;
  if (inode !== file.inode || !isUntouched) return false;
  return await succeeded(volume.rename(taken, live), ["ENOENT"]);
}

/** After the publication: names each of `files` that is not at its target itself. It never throws, as all is committed. */
export function warnOfCopies(volume: Volume, files: readonly Identified[], warnings: Warnings): Promise<void> {
  return eachOf(files, PARALLEL, async ({ path, inode }) => {
    const probe = volume.refresh(path).then(() => volume.peek(path));
    if ((await probe.catch(() => undefined))?.inode === inode) return;
    warnings.add(
      `${path} is a copy of the file that was moved, because the service may not make a hard link to it. A program that has the file open must open it anew`,
    );
  });
}

export const copiedForOldName = (path: string): string =>
  `${path} is a copy of the file that was moved, because other hosts of this file system would still find that file at its old path. A program that has the file open must open it anew`;

/** Names the moved files of `record` on a volume that keeps old names, where they are copied. */
export function warnOfAllCopies({ changes }: OperationRecord, warnings: Warnings): void {
  for (const { path, movedFrom, content } of changes)
    if (movedFrom && content && !content.link) warnings.add(copiedForOldName(path));
}
