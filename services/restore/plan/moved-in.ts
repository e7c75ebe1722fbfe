import { CrossingMoves, liveFileAt } from "../../capture/verdicts/crossing-moves.js";
import { inBatches } from "../../model/async/batches.js";
import { flattened, type Items, mapped } from "../../model/async/sequences.js";
import { commonTreeOf, type FilePath, isBelow } from "../../model/paths/path.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import { isFileState, left, type RestoreStep } from "../step.js";

const UNKNOWN =
  "It was not deleted, because it may have been moved here from a tree whose history is damaged. Run `safefile verify`, or delete it yourself.";

/**
 * Keeps a restore of part of an alarm's good state from destroying a file that was moved there from another part. A
 * rescue needs no such check, since it deletes only ruined copies.
 */
export async function leavingMovedIn(
  dependencies: RestoreDependencies,
  job: RestoreJob,
  spill: Spill,
  steps: Items<RestoreStep>,
  stop: AbortSignal,
): Promise<Items<RestoreStep>> {
  const { snapshot, path: tree, deleteExtra, target } = job.request;
  if (!deleteExtra || target || snapshot?.role?.is !== "good state" || !isBelow(tree, snapshot.path)) return steps;
  const replaced = inBatches(steps, async ({ path, change, seen }) => {
    stop.throwIfAborted();
    const live = change && isFileState(seen) && (await liveFileAt(dependencies.volume, path));
    if (!live) return undefined;
    const { inode, sizeBytes, mtimeNs } = live;
    return { path, inode, sizeBytes, mtimeNs, isNew: change.kind === "DELETE" };
  });
  using arrivals = await spill.listOf(flattened(replaced));
  const notes = spill.map<FilePath, string>();
  try {
    for await (const { from, to } of new CrossingMoves(dependencies, snapshot, stop).across(tree, arrivals)) {
      const wider = commonTreeOf(from, tree) || "the whole volume";
      await notes.set(
        to,
        `It seems to have been moved here from outside the restored tree, so it was left as it is. To take the move back too, restore ${wider}.`,
      );
    }
  } catch (error) {
    ignoreUnknown(error);
    for await (const { path, isNew } of arrivals) if (isNew) await notes.set(path, UNKNOWN);
  }
  if (notes.size === 0) return steps;
  return mapped(steps, async (step) => {
    const note = await notes.get(step.path);
    return note ? left(step, note) : step;
  });
}
