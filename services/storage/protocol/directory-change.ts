/**
 * Publishes new permissions of an existing directory in place. A directory with entries cannot be replaced by a rename.
 */
import type { PathChange } from "../../model/record.js";
import { codeOf, NotPlainError, succeeded, type Volume } from "../../volume/volume.js";

/**
 * Whether the new mode denies the directory's owner any of rwx. Such a change is applied last: the service may be the
 * owner, and could then no longer change the directory's entries.
 */
export const locksOwnerOut = ({ directoryBefore, directoryMode }: PathChange): boolean =>
  directoryBefore !== undefined && (directoryMode & 0o700) !== 0o700;

/**
 * Applies a committed permission change to the live directory. `leaf` is an empty temporary directory that exists while
 * the change is pending, and is removed afterwards. Returns false if the live directory is gone. The caller can then
 * rename `leaf` into its place, since `leaf` has the new permissions.
 *
 * Known limit: the check that `leaf` exists and the chmod or chown are not atomic. A replica that stalls between them
 * may apply the permissions late, after another replica has finished this change.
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
