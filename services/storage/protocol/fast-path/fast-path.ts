import { mayUseReserve } from "../../../volume/reserve/reserve-use.js";
import { threadVolumes } from "../../../volume/thread/thread.js";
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
  // Work that may use the reserved space of a full volume runs call by call, because batched jobs cannot use that
  // space.
  if (mayUseReserve()) return callByCall(volume);
  let fastPath = fastPaths.get(volume);
  if (fastPath) return fastPath;
  const onThread = threadVolumes.get(volume);
  fastPath = onThread ? new ThreadFastPath(onThread) : callByCall(volume);
  fastPaths.set(volume, fastPath);
  return fastPath;
}

/**
 * Loads the I/O thread's code at startup. Loading it at the first write could fail if file descriptors have run out.
 */
export async function openFastPath(volume: Volume): Promise<void> {
  const fastPath = fastPathOf(volume);
  if (fastPath instanceof ThreadFastPath) await fastPath.loaded;
}
