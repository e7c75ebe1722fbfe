import { chained, type Items } from "../../model/async/sequences.js";
import { commonTreeOf, type FilePath, isBelow, parentOf } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import type { Volume } from "../../volume/volume.js";
import { isTreeGone } from "../gone.js";
import { CrossingMoves, type MoveDependencies } from "../verdicts/crossing-moves.js";
import type { MoveCandidate } from "../verdicts/move-candidates.js";

/**
 * The tree of an alarm's losses. It holds `damaged`, and either both ends or no end of each move since the
 * good state. `unstored` are the new and changed files that the history does not have yet.
 */
export async function restoreTreeOf(
  dependencies: MoveDependencies,
  good: Snapshot,
  damaged: string,
  unstored: Items<MoveCandidate>,
  signal: AbortSignal | undefined,
): Promise<string> {
  const moves = new CrossingMoves(dependencies, good, signal);
  let tree = await withGoneParents(dependencies.volume, damaged, good.path);
  try {
    // A wider tree can hold one end of further moves.
    for (let before: string | undefined; tree !== before && isBelow(tree, good.path); ) {
      before = tree;
      for await (const { from, to } of moves.across(before, chained(unstored, moves.storedArrivals))) {
        tree = [from, to].reduce(commonTreeOf, tree);
        if (!isBelow(tree, good.path)) return good.path;
      }
    }
    return tree;
  } catch (error) {
    // Damage to the history must not prevent the alarm. The whole tree brings back each file of the good state.
    return ignoreUnknown(error) ?? good.path;
  }
}

/** Widens a tree to its topmost missing parent within `top`, which may have had empty directories, too. */
async function withGoneParents(volume: Volume, damaged: string, top: string): Promise<string> {
  let tree = damaged as FilePath;
  while (isBelow(tree, top) && (await isTreeGone(volume, parentOf(tree) as FilePath)))
    tree = parentOf(tree) as FilePath;
  return tree;
}
