/** Keeps the steps of a job from showing files that only a directory keeps private (open-directories.ts). */
import { SHOWING_BITS } from "../../model/attributes/directory-access.js";
import type { FilePath } from "../../model/paths/path.js";
import { isLeftOut } from "../../read/query/listing.js";
import { unless } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type RestoreJob, requestPrefixOf } from "../job.js";
import type { RestoreStep } from "../step.js";

type Dependencies = Pick<RestoreDependencies, "volume" | "listing" | "revisions">;

/** Why `step` must not run now; undefined if it may. */
export async function exposureBy(
  on: Dependencies,
  job: RestoreJob,
  step: RestoreStep,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const { path, mode, isNew } of step.closedAbove ?? []) {
    const stat = await unless(["ENOENT"], on.volume.peek(path));
    const isOpen = stat?.type === "directory" ? (stat.mode & ~mode & SHOWING_BITS) !== 0 : !isNew;
    if (isOpen) return `${path} is not as closed as its source. Close it, and run the first command again.`;
  }
  if (step.change?.closing === "undone" && (await hasNewerFiles(on, job, step.path, signal)))
    return "It stays closed, since files in it may have come or changed while it was closed. Open it by chmod if others may read them.";
  return undefined;
}

/**
 * Whether a file below `directory` is newer than its closing, and not one that this undo has put back. What the service
 * cannot list counts as newer.
 */
async function hasNewerFiles(
  on: Dependencies,
  job: RestoreJob,
  directory: FilePath,
  signal: AbortSignal,
): Promise<boolean> {
  const closedMs = (await on.revisions.head(directory))?.record.timeMs ?? 0;
  for await (const entry of on.listing.entriesBelow(directory, true, new Uint8Array())) {
    signal.throwIfAborted();
    if (isLeftOut(entry)) return true;
    if (entry.type === "directory") continue;
    const head = await on.revisions.head(entry.path);
    if (head?.record.requestId.startsWith(requestPrefixOf(job.id))) continue;
    // A capture is later than the change that it records.
    const changedMs = head && !head.change.captured ? head.record.timeMs : 0;
    const ctimeNs = (await unless(["ENOENT"], on.volume.peek(entry.path)))?.ctimeNs ?? 0n;
    if (Math.max(changedMs, Number(ctimeNs / 1_000_000n)) >= closedMs) return true;
  }
  return false;
}
