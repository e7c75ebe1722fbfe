/**
 * Publishes new attributes of a file in place, so that it keeps its inode and a program can go on writing to it.
 *
 * The operation stages a hard link to the live file, and each publisher makes its calls by that name. The name is
 * removed before the path's next change begins, so the calls of a late publisher fail (I3). They also cannot hit a file
 * that another program has put at the path since.
 */
import { type InPlaceAttributes, type Name, succeeded, type Volume } from "../../volume/volume.js";

/** Sets the attributes through the link `leaf`, and removes it. False if another publisher has removed it first. */
export async function setThrough(volume: Volume, leaf: Name, attributes: InPlaceAttributes): Promise<boolean> {
  const gone = ["ENOENT", "ESTALE"];
  return (await succeeded(volume.setInPlace(leaf, attributes), gone)) && (await succeeded(volume.unlink(leaf), gone));
}
