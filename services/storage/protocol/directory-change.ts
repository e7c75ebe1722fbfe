/**
 * Publishes new permissions of an existing directory in place. A directory with entries cannot be replaced by a rename.
 */
import type { PathChange } from "../../model/record.js";
import { codeOf, NotPlainError, succeeded, type Volume } from "../../volume/volume.js";

/**
 * Whether the new mode denies the directory's owner any of rwx. Such a change is applied last, since the service may be
 * that owner.
 */
export const locksOwnerOut = ({ directoryBefore, directoryMode }: PathChange): boolean =>
  directoryBefore !== undefined && (directoryMode & 0o700) !== 0o700;

/**
 * Sets the permissions of the live directory if the staged directory `leaf`, which marks the change as pending, still
 * exists. Then removes `leaf`. Returns false if the live directory is gone; the caller can then publish `leaf`, which
 * has the same permissions.
 *
 * Unlike a rename, these calls cannot be fenced: a replica that stalls right after checking `leaf` may apply them late.
 */
export async function changeInPlace(volume: Volume, leaf: string, change: PathChange): Promise<boolean> {
  const { path, directoryMode, directoryRights } = change;
  const name = volume.control(leaf);
  if (!(await volume.isThere(name))) return true;
  try {
    if (directoryRights) await volume.giveRights(path, directoryMode, directoryRights);
  } catch (error) {
    if (error instanceof NotPlainError || codeOf(error) === "ENOENT") return false;
    throw error;
  }
  await succeeded(volume.removeDirectory(name), ["ENOENT"]);
  return true;
}
