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
 * The check that `leaf` exists and the chmod are not atomic. So `onLate` is called if another replica has finished the
 * change in between.
 */
export async function changeInPlace(
  volume: Volume,
  leaf: string,
  change: PathChange,
  onLate: () => Promise<void>,
): Promise<boolean> {
  const { path, directoryMode, directoryRights } = change;
  const name = volume.control(leaf);
  if (!(await volume.isThere(name))) return true;
  try {
    if (directoryRights) await volume.giveRights(path, directoryMode, directoryRights);
  } catch (error) {
    if (error instanceof NotPlainError || codeOf(error) === "ENOENT") return false;
    throw error;
  }
  if (!(await succeeded(volume.removeDirectory(name), ["ENOENT"]))) await onLate();
  return true;
}
