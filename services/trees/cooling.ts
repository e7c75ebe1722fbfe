import { VolumeUnavailableError } from "../errors/index.js";
import { hotAmong } from "../history/coordination/reservation.js";
import { batchesOf, eachOf } from "../model/async/each.js";
import { abandoning } from "../model/async/waiting.js";
import { type FilePath, pathHash } from "../model/paths/path.js";
import { isFinished } from "../storage/protocol/baton.js";
import type { TreeDependencies } from "./dependencies.js";
import type { TreeIntents } from "./intents.js";

const ROUNDS_MAX = 4;
const PARALLEL = 16;
/** How many paths are hashed in one turn of the event loop. */
const HASHED_MAX = 5_000;
/** How many paths one index lookup covers. The number is limited because a lookup blocks Redis for other clients. */
const HINTS_MAX = 500;

/**
 * Makes all paths of a large transaction cold, which means that they have no baton (per-path ownership record). Before
 * a baton is removed, the path's earlier changes are moved from the journals into packs. That is needed because the
 * transaction writes directly into packs, and a path's changes must be packed in order (H12).
 *
 * The transaction must already have reserved its trees by a claim in the manifest. A writer that creates a new baton
 * afterwards sees the claim, and so cannot change a path without the transaction noticing.
 *
 * Returns whether any path was hot.
 */
export async function cool(
  dependencies: TreeDependencies,
  intents: TreeIntents,
  signal: AbortSignal,
): Promise<boolean> {
  const { volume, batons, fence, history } = dependencies;
  await repairLostBatons(dependencies, intents, signal);
  for (let round = 0; ; round++) {
    const found = new Set<FilePath>();
    for await (const paths of batchesOf(intents.paths(), HASHED_MAX)) {
      signal.throwIfAborted();
      for (const path of await hotAmong(volume, paths)) found.add(path);
    }
    const hot = [...found];
    if (hot.length === 0) return round > 0;
    if (round === ROUNDS_MAX) {
      const what = `${hot[0]} cannot join a large transaction, because its last change cannot be compacted.`;
      throw new VolumeUnavailableError(
        undefined,
        what,
        {},
        "see `safefile incidents` and `safefile verify`, then try again",
      );
    }
    const taken: FilePath[] = [];
    await eachOf(hot, PARALLEL, async (path) => {
      const baton = await batons.probe(path);
      if (baton && !isFinished(baton)) taken.push(path);
    });
    // Fence the operations that hold these batons: each is aborted, or completed if it has committed.
    if (taken.length > 0) await fence.raise(taken);
    // `retire` packs the journals and removes the batons. It may be slow to notice an abort of `signal`, so
    // `abandoning` stops waiting for it at once.
    await abandoning(history.retire(hot.map(pathHash), signal), signal);
  }
}

/**
 * Recreates lost batons. A path that has lost its baton looks cold, but the Redis index may show a change that is not
 * packed yet. Without the repair, the transaction would build on an outdated revision and fork the history.
 */
async function repairLostBatons(
  { index, batons, archive }: TreeDependencies,
  intents: TreeIntents,
  signal: AbortSignal,
) {
  for await (const paths of batchesOf(intents.paths(), HINTS_MAX)) {
    signal.throwIfAborted();
    const { heads } = await index.lookUp("", paths);
    await eachOf(heads, PARALLEL, async ([path, operation]) => {
      if (operation && !archive.mayHave(operation)) await batons.probe(path, () => operation);
    });
  }
}
