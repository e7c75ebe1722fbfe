import { mayUseReserve } from "../../../volume/reserve-use.js";
import { threadVolumes } from "../../../volume/thread.js";
import type { Volume } from "../../../volume/volume.js";
import { enter } from "./enter.js";
import type { FastPath } from "./jobs.js";
import { publish } from "./publish.js";
import { ThreadFastPath } from "./thread-fast-path.js";

const fastPaths = new WeakMap<Volume, FastPath>();

const callByCall = (volume: Volume): FastPath => ({
  enter: (job) => enter(volume, job),
  publish: (publication) => publish(volume, publication),
});

/**
 * The fast path of a volume, which batches the file calls of a small change (see `FastPath`). It runs on the volume's
 * I/O thread if there is one, and otherwise call by call.
 */
export function fastPathOf(volume: Volume): FastPath {
  // The I/O thread cannot use the space that is reserved for a full volume.
  if (mayUseReserve()) return callByCall(volume);
  let fastPath = fastPaths.get(volume);
  if (fastPath) return fastPath;
  const onThread = threadVolumes.get(volume);
  fastPath = onThread ? new ThreadFastPath(onThread) : callByCall(volume);
  fastPaths.set(volume, fastPath);
  return fastPath;
}

/** Loads the fast path's code at the start. At the first write, the process may have no descriptor left to read it. */
export async function openFastPath(volume: Volume): Promise<void> {
  const fastPath = fastPathOf(volume);
  if (fastPath instanceof ThreadFastPath) await fastPath.loaded;
}
