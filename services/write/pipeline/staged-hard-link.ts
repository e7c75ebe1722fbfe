/**
 * Recreates a hard link between two files. The new file has first been written as an independent copy under a temporary
 * (staged) name. That copy remains the fallback if the link cannot be made.
 */

import { metadataOf, sameMetadata } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import { linkLeaf } from "../../storage/protocol/names.js";
import { codeOf, type FileOwner, type Name, NotPlainError, succeeded, type Volume } from "../../volume/volume.js";
import type { LockedOperation } from "./locked-operation.js";
import { type FileRights, isUnowned } from "./rights.js";
import type { StagedFile } from "./staged.js";

/**
 * Errors after which the copy is used: the link source is missing or inaccessible, belongs to another user, has too
 * many links, or lies across a quota boundary.
 */
const NO_LINK = ["ENOENT", "ENOTDIR", "ESTALE", "EACCES", "EPERM", "EMLINK", "EXDEV", "ENOTSUP", "EOPNOTSUPP"];

/**
 * Replaces the staged `copy` with a hard link to the live file `of`. Returns `copy` if that file differs from it or
 * cannot be linked. `wanted` are the attributes requested for the copy.
 */
export async function stageHardLink(
  volume: Volume,
  locked: LockedOperation,
  part: number,
  copy: StagedFile,
  { of, wanted }: { readonly of: FilePath; readonly wanted: FileRights },
): Promise<StagedFile> {
  const { attempt } = locked;
  const trial = volume.control(`${attempt.stagedAt}/${linkLeaf(part)}`);
  const linked = await linkAlike(volume, of, trial, copy.content, wanted);
  const name = linked && (await attempt.vacate(part));
  if (!linked || !name) {
    await succeeded(volume.unlink(trial), ["ENOENT"]);
    return copy;
  }
  // A retransmitted rename on a network volume reports ENOENT although it has succeeded.
  await succeeded(volume.rename(trial, name), ["ENOENT"]);
  // Fsync the directory, so that the new link survives a power cut (I1). A local volume does not need this, because
  // crash recovery there recreates the entry from the journal.
  if (volume.kind === "network") await volume.syncDirectory(volume.control(attempt.stagedAt));
  const handle = locked.held.use(await volume.openRead(name));
  const { inode, mtimeNs, owner } = linked.inspected.stat;
  return { ...copy, ...linked, handle, inode, mtimeNs, isUnowned: isUnowned(wanted.owner, owner) };
}

/**
 * The content and attributes that the existing file, whose group is `gid`, must have to be linked. Normally they are
 * those of the copy. But with `isGroupBound`, a copy that could not get its intended group has reduced group
 * permissions. So if the two groups differ, expect the wanted mode and ACL instead of the copy's.
 */
const contentFor = ({ gid }: FileOwner, content: Content, { isGroupBound, mode, acl }: FileRights) =>
  isGroupBound && gid !== content.owner.gid ? { ...content, mode, acl } : content;

/**
 * Hard-links a live or staged file to `trial`. Returns what it is if its bytes and attributes match those of the copy.
 * Otherwise the caller must remove `trial`.
 */
export async function linkAlike(volume: Volume, of: FilePath | Name, trial: Name, copy: Content, wanted: FileRights) {
  try {
    if (typeof of === "string") await volume.refresh(of);
    await using live = typeof of === "string" ? await volume.locate(of) : undefined;
    // EEXIST means that a network file system retransmitted a call that had already succeeded.
    await succeeded(volume.link(live ?? (of as Name), trial), ["EEXIST"]);
    await using handle = await volume.openRead(trial);
    const inspected = await handle.inspect(copy.sizeBytes);
    const { stat, sha256 } = inspected;
    const content = contentFor(stat.owner, copy, wanted);
    const isAlike =
      stat.sizeBytes === copy.sizeBytes &&
      sameBytes(sha256, copy.sha256) &&
      !(isUnowned(copy.owner, stat.owner) && isUnowned(wanted.owner ?? copy.owner, stat.owner)) &&
      sameMetadata(content, metadataOf(stat, await volume.extended(trial)), "owner");
    return isAlike ? { inspected, content: { ...content, owner: stat.owner, hardLink: stat.inode } } : undefined;
  } catch (error) {
    if (!(error instanceof NotPlainError || NO_LINK.includes(codeOf(error) ?? ""))) throw error;
    return undefined;
  }
}
