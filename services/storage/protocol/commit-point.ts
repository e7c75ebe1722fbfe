import { eachOf } from "../../model/async/each.js";
import type { Disk, DiskFile } from "../../volume/disk.js";
import { holding, type Name, vacant } from "../../volume/volume.js";

/** How many files are written back concurrently. */
const PARALLEL = 16;

/** The last two fail with EEXIST if the target exists, so they need no last check. */
export type CommitCall = "rename" | "vacant rename" | "link";

/**
 * Commits an operation by renaming or hard-linking its temporary name `staged` to `target`. For a single file, `target`
 * is the user-visible path. For a directory of staged changes, it is a name in `committed/`. A competitor fences the
 * operation by renaming `staged` away, and this call then fails with ENOENT (I3).
 *
 * The data of `files` is written back first (sync_file_range). ext4 and XFS persist directory operations in order, and
 * flush the disk's cache before each of their journal commits. So after a power cut a published name never leads to a
 * torn or empty file, even before recovery has run (I2).
 *
 * `lastCheck` throws if another program has changed a live file. It comes after the wait for the disk, and returns
 * the file that it holds at `target`.
 */
export async function passCommitPoint(
  disk: Disk,
  files: readonly DiskFile[],
  staged: Name,
  by: CommitCall,
  target: Name,
  lastCheck?: () => Promise<AsyncDisposable | undefined>,
): Promise<void> {
  await eachOf(files, PARALLEL, async (file) => await file.writeBack());
  if (by === "link") return await disk.link(staged, target);
  await disk.rename(staged, by === "rename" ? holding(target, await lastCheck?.()) : vacant(target));
}
