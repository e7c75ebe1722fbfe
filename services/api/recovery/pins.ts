import type { Revision } from "#gen/common_pb.js";
import type { History } from "../../history/history.js";
import { eachOf } from "../../model/async/each.js";
import type { FilePath } from "../../model/paths/path.js";

const PARALLEL = 16;

/** Sets `pinned` in each message. Pins are in the manifest, not in the record of a revision. */
export async function markPinned(history: History, revisions: readonly (Revision | undefined)[]): Promise<void> {
  const byPath = Map.groupBy(
    revisions.filter((each) => each !== undefined),
    ({ path }) => path as FilePath,
  );
  await eachOf(byPath, PARALLEL, async ([path, some]) => {
    const pins = await history.pinsOf(path);
    for (const each of some) each.pinned = pins.has(Number(each.revision));
  });
}
