import { isSpending } from "../../../volume/spending.js";
import { threadVolumes } from "../../../volume/thread.js";
import type { Volume } from "../../../volume/volume.js";
import { enter } from "./enter.js";
import type { Lane } from "./jobs.js";
import { publish } from "./publish.js";
import { ThreadLane } from "./thread-lane.js";

const lanes = new WeakMap<Volume, Lane>();

const callByCall = (volume: Volume): Lane => ({
  enter: (job) => enter(volume, job),
  publish: (publication) => publish(volume, publication),
});

/** The lane of a volume: on the volume's thread where it has one, and otherwise call by call. */
export function laneOf(volume: Volume): Lane {
  // The thread knows nothing of the reserve.
  if (isSpending()) return callByCall(volume);
  let lane = lanes.get(volume);
  if (lane) return lane;
  const onThread = threadVolumes.get(volume);
  lane = onThread ? new ThreadLane(onThread) : callByCall(volume);
  lanes.set(volume, lane);
  return lane;
}

/** Loads the lane's code at the start. At the first write, the process may have no descriptor left to read it. */
export async function openLane(volume: Volume): Promise<void> {
  const lane = laneOf(volume);
  if (lane instanceof ThreadLane) await lane.loaded;
}
