import type { CapturedTree } from "../model/captured-state.js";
import { isWithin } from "../model/paths/path.js";
import type { DeletedPath, ScannedPath } from "../past/deleted.js";
import { type Deletion, deletedBefore } from "../past/last-deletion.js";
import { isOutside } from "../read/query/timeline.js";
import { jobOf } from "./own-deletion.js";

/**
 * Finds the time to restore from in order to undo the deletion of `path`. `entries` are the deleted entries at and
 * below `path`. `captured` has the results of captures, the scans that record other programs' changes. Only the files
 * that `selects` accepts are counted.
 */
export async function summaryOf(
  path: string,
  entries: AsyncIterable<ScannedPath>,
  captured: readonly CapturedTree[],
  selects: (path: string) => boolean | Promise<boolean> = () => true,
) {
  const deletions = new Map<string, Deletion>();
  let file: DeletedPath | undefined;
  let isUncaptured = false;
  for await (const { path: at, deleted } of entries) {
    if (!deleted) continue;
    const { deletion, type } = deleted;
    if (at === path && type !== "directory") {
      file = deleted;
      continue;
    }
    isUncaptured ||= !deletion && type !== "directory";
    if (!deletion) continue;
    const job = jobOf(deletion.record);
    const key = job ?? deletion.operation;
    const ms = deletion.timeMs;
    const { firstMs = ms, lastMs = ms, files = 0 } = deletions.get(key) ?? {};
    deletions.set(key, {
      firstMs: Math.min(firstMs, ms),
      lastMs: Math.max(lastMs, ms),
      files: files + (type !== "directory" && (await selects(at)) ? 1 : 0),
      isOutside: !job && isOutside(deletion),
    });
  }
  const newestFirst = [...deletions.values()].sort((left, right) => right.lastMs - left.lastMs);
  // `path` may have been a file at one time and a directory at another. Report the file if it was deleted last.
  const fileMs = file?.deletion?.timeMs ?? Number.POSITIVE_INFINITY;
  if (file && !isUncaptured && fileMs >= (newestFirst[0]?.lastMs ?? 0)) return { file };
  // Restore from just before the newest deletion. But if another program has deleted files and no capture has recorded
  // that yet, the history still shows those files as existing. Then restore from the present time.
  const pointMs = isUncaptured || !newestFirst[0] ? Date.now() : newestFirst[0].firstMs - 1;
  const captures = captured
    .filter((tree) => isWithin(path, tree.path) || isWithin(tree.path, path))
    .flatMap((tree) => tree.states.flatMap((state) => (state.counts ? { ...state, path: tree.path } : [])))
    .sort((left, right) => left.timeMs - right.timeMs);
  return { pointMs, ...deletedBefore(path, pointMs, newestFirst, captures) };
}
