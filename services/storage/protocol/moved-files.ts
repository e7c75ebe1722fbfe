/**
 * Preserves the inode of a moved file, so that writes through open descriptors are not lost. Normally the move stages a
 * hard link to the source. If the kernel refuses the link, a copy is published at the target first, and the source is
 * then renamed over the copy instead of being unlinked. Either way the file always exists at one of its paths (I2).
 */
import { ChangedMeanwhileError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import type { Warnings } from "../../model/warnings.js";
import {
  ignoreNotPlain,
  type LiveName,
  type Name,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { ignoreDamage } from "./heads.js";

/**
 * The error codes of a refused hard link. Linux refuses a link to another user's file that the service may not write,
 * and some file systems have no links.
 */
export const NO_LINK = ["EPERM", "EACCES", "EMLINK", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];
const PARALLEL = 16;
/** The tolerance for comparing a copy's mtime with its source's, since setting an mtime loses precision. */
const TIME_ERROR_NS = 2_000;

/** A live file by its path and inode. */
export type Identified = Pick<PathChange, "path" | "inode">;

/**
 * Hard-links a live file to the staged name `name`. False if the kernel refuses. Throws if the path now has another
 * inode.
 */
export async function linkMoved(volume: Volume, { path, inode }: Identified, name: Name): Promise<boolean> {
  await using live = await unless(["ENOENT"], volume.locate(path));
  // EEXIST means that a network file system retransmitted a call that had already succeeded.
  if (live && !(await succeeded(succeeded(volume.link(live, name), ["EEXIST", "ENOENT"]), NO_LINK))) return false;
  const linked = await volume.stat(name);
  if (linked?.type !== "file" || linked.inode !== inode) throw new ChangedMeanwhileError({ path });
  return true;
}

/**
 * Gives a moved directory the time of its source. Call it when its entries have arrived, since each of them changes
 * that time. A directory that is gone must not hold up the move. False if the service may not set the time.
 */
export function dateMoved(volume: Volume, path: FilePath, mtimeNs: bigint): Promise<boolean> {
  const dating = unless(["ENOENT", "ENOTDIR", "ESTALE"], volume.dateDirectory(path, mtimeNs));
  return succeeded(dating.catch(ignoreNotPlain), ["EACCES", "EPERM"]);
}

export const undated = (path: string): string =>
  `${path} did not keep its modification time, because the service may not set it`;

/**
 * Whether `change` is the source of a move whose target gets a copy first. `change.inode` is then the inode of that
 * copy.
 */
export const followsCopy = ({ movedTo, inode }: PathChange): boolean => movedTo !== undefined && inode !== 0n;

/**
 * Lists the moves in `record` that use a copy instead of a hard link. Each item has the move's target path and the
 * inode of the original file. The target has that inode once `deliver` has renamed the original over the copy.
 */
export const movedFilesIn = (record: OperationRecord): Identified[] =>
  record.changes.filter(followsCopy).flatMap(({ movedTo }) => (movedTo && changeOf(record, movedTo.path)) ?? []);

/**
 * Renames a moved file over its copy at the target. The file has already been renamed from its source path to the
 * internal name `taken`, which `replace` renames. Returns whether the target now has the original inode.
 *
 * A delayed replica cannot overwrite a later change this way, because `taken` is gone before any other operation may
 * change the target (I3).
 */
export async function deliver(
  { volume, journals }: { readonly volume: Volume; readonly journals: Journals },
  operation: OperationId,
  source: PathChange,
  taken: Name,
  replace: (live: LiveName, there: Stat) => Promise<void>,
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
  // Keep the copy if another program has replaced the source or written to the copy.
  const isUntouched =
    content?.sizeBytes === there.sizeBytes && Math.abs(Number(mtimeNs - there.mtimeNs)) <= TIME_ERROR_NS;
  if (inode !== file.inode || !isUntouched) return false;
  return await succeeded(replace(live, there), ["ENOENT"]);
}

/**
 * After publication, warns of each moved file whose target is still a copy. Never throws, since the move has committed.
 */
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

/**
 * Warns of every moved file of `record`. For volumes whose clients cache old names after a rename (GlusterFS), where
 * moves always copy.
 */
export function warnOfAllCopies({ changes }: OperationRecord, warnings: Warnings): void {
  for (const { path, movedFrom, content } of changes)
    if (movedFrom && content && !content.link) warnings.add(copiedForOldName(path));
}
