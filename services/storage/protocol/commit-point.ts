import { eachOf } from "../../model/each.js";
import type { Disk, DiskFile } from "../../volume/disk.js";
import type { Name } from "../../volume/volume.js";

/** Staged files whose write-back is awaited at once. */
const PARALLEL = 16;

/**
 * Passes the commit point, for changes on and off the lane and for redos: gives the staged name to `target`, which is
 * the live name of a single file or a name in `committed/`. A link replaces nothing. A rival stops the operation by
 * taking the staged name away, and then this fails with ENOENT (I3).
 *
 * The bytes of `files` reach the disk first. So after a power cut a published name never leads to a file that is torn or
 * empty, also before a replica has recovered the volume (I2).
 */
export async function passCommitPoint(
  disk: Disk,
  files: readonly DiskFile[],
  staged: Name,
  by: "rename" | "link",
  target: Name,
): Promise<void> {
  await eachOf(files, PARALLEL, async (file) => await file.writeBack());
  await disk[by](staged, target);
}
