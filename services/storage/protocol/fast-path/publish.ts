import type { Disk, DiskFile, DiskLive } from "../../../volume/disk.js";
import { type Name, NotPlainError } from "../../../volume/volume.js";
import { passCommitPoint } from "../commit-point.js";
import type { CommitTarget, Published, PublishJob } from "./jobs.js";

/**
 * Commits a journaled operation, changes its live (user-visible) paths, and releases its batons (per-path ownership
 * records). Stops at the first call that fails. The volume is then in the same state as after a crash at that step, so
 * any replica can complete the operation.
 */
export async function publish(disk: Disk, publication: PublishJob<DiskFile, DiskLive>): Promise<Published> {
  const { files, target, batons } = publication;
  const staged = disk.control(publication.staged);
  const published: Published = { reached: "staged", stats: [] };
  try {
    const name = target.by === "directory" ? disk.control(target.committed) : target.live;
    await passCommitPoint(disk, files, staged, target.by === "link" ? "link" : "rename", name);
    published.reached = "committed";
    if (target.by === "link") await disk.unlink(staged);
    if (target.by === "directory") await empty(disk, target);
    published.reached = "published";
    for (const file of files) published.stats.push(await file.stat());
    for (const [taken, finished] of batons) await disk.rename(disk.control(taken), disk.control(finished));
    published.reached = "finished";
  } catch (error) {
    published.error = error;
  }
  return published;
}

/**
 * Moves the entries of the committed directory to their live paths, like `Resolver.publishAll` without error handling.
 * Deletions come last, so that a moved file always exists at one of its paths.
 */
async function empty(
  disk: Disk,
  { committed, writes, deletes }: CommitTarget<DiskLive> & { by: "directory" },
): Promise<void> {
  const inside = (name: string): Name => disk.control(`${committed}/${name}`);
  for (const [leaf, path] of writes) {
    await using live = await disk.locate(path);
    await disk.rename(inside(leaf), live);
  }
  for (const [leaf, gone, path] of deletes) {
    const found = await disk.find(path);
    await using live = found.live;
    if (found.stat?.type === "directory") throw new NotPlainError(path, "directory");
    await disk.rename(live, inside(gone));
    // If a directory has replaced the file since the stat, this unlink fails. `Resolver` then moves the directory back.
    await disk.unlink(inside(gone));
    await disk.removeDirectory(inside(leaf));
  }
  await disk.removeDirectory(disk.control(committed));
}
