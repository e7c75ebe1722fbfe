import { sameBytes } from "../../model/content.js";
import { metadataOf, sameMetadata } from "../../model/file-metadata.js";
import type { FilePath } from "../../model/path.js";
import { linkLeaf } from "../../storage/protocol/names.js";
import { codeOf, type FileOwner, type Name, NotPlainError, succeeded, type Volume } from "../../volume/volume.js";
import type { LockedOperation } from "./locked-operation.js";
import { type FileRights, isUnowned } from "./rights.js";
import type { StagedFile } from "./staged.js";

/** The other name is gone or out of reach, the file is another user's or has too many names, or a quota lies between. */
const NO_LINK = ["ENOENT", "ENOTDIR", "ESTALE", "EACCES", "EPERM", "EMLINK", "EXDEV", "ENOTSUP", "EOPNOTSUPP"];

/**
 * Puts a further name of the live file `of` in the place of the staged `copy`. Returns `copy` if that file differs from it,
 * or cannot get another name. `owner` is the one that the copy was to get.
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
  const inspected = await linkAlike(volume, of, trial, copy, wanted).catch((error: unknown) => {
    if (!(error instanceof NotPlainError || NO_LINK.includes(codeOf(error) ?? ""))) throw error;
  });
  const name = inspected && (await attempt.vacate(part));
  if (!inspected || !name) {
    await succeeded(volume.unlink(trial), ["ENOENT"]);
    return copy;
  }
  // If its reply was lost, the name is there all the same.
  await succeeded(volume.rename(trial, name), ["ENOENT"]);
  // Only on a local volume does the record make the change durable (I1).
  if (volume.kind === "network") await volume.syncDirectory(volume.control(attempt.stagedAt));
  const handle = locked.held.use(await volume.openRead(name));
  const { inode, mtimeNs, owner: given } = inspected.stat;
  const content = { ...contentFor(given, copy, wanted), owner: given, hardLink: inode };
  return { ...copy, handle, inspected, content, inode, mtimeNs, isUnowned: isUnowned(wanted.owner, given) };
}

/** The other name may still have the group that the copy could not get, and so the rights of that group. */
const contentFor = ({ gid }: FileOwner, { content }: StagedFile, { isGroupBound, mode, acl }: FileRights) =>
  isGroupBound && gid !== content.owner.gid ? { ...content, mode, acl } : content;

/** Gives `of` the name `trial`. Returns what reads back there, if that is like `copy`. */
async function linkAlike(volume: Volume, of: FilePath, trial: Name, copy: StagedFile, wanted: FileRights) {
  const { content } = copy;
  await volume.refresh(of);
  await using live = await volume.locate(of);
  // EEXIST answers the repetition of a call whose reply was lost.
  await succeeded(volume.link(live, trial), ["EEXIST"]);
  await using handle = await volume.openRead(trial);
  const inspected = await handle.inspect(content.sizeBytes);
  const { stat, sha256 } = inspected;
  const isAlike =
    stat.sizeBytes === content.sizeBytes &&
    sameBytes(sha256, content.sha256) &&
    !(isUnowned(content.owner, stat.owner) && isUnowned(wanted.owner ?? content.owner, stat.owner)) &&
    sameMetadata(contentFor(stat.owner, copy, wanted), metadataOf(stat, await volume.extended(trial)), "owner");
  return isAlike ? inspected : undefined;
}
