/**
 * An NFS client retransmits a call whose reply was lost. Rename and link are not idempotent, so the caller may get an
 * error although the call succeeded. These functions detect that by comparing inodes.
 */
import { codeOf, type Name, type Volume } from "../volume.js";

type Names = Pick<Volume, "kind" | "roots" | "stat" | "rename" | "link">;

const mayRepeat = ({ kind, roots }: Names): boolean => kind === "network" || roots?.history.kind === "network";

/**
 * A rename that throws ENOENT only if it really did not happen. No other replica may rename `source` to the same
 * `target`, or its rename would be mistaken for this one.
 */
export async function renameOnce(volume: Names, source: Name, target: Name): Promise<void> {
  const own = mayRepeat(volume) ? await volume.stat(source) : undefined;
  try {
    await volume.rename(source, target);
  } catch (error) {
    if (!own || codeOf(error) !== "ENOENT" || (await volume.stat(target))?.inode !== own.inode) throw error;
  }
}

/**
 * Creates a hard link. On a network volume, EEXIST counts as success if `target` is already the same inode as `source`.
 */
export async function linkOnce(volume: Names, source: Name, target: Name): Promise<void> {
  try {
    await volume.link(source, target);
  } catch (error) {
    if (!mayRepeat(volume) || codeOf(error) !== "EEXIST") throw error;
    const own = await volume.stat(source);
    if (!own || (await volume.stat(target))?.inode !== own.inode) throw error;
  }
}
