import type { Volume } from "../volume.js";
import { enter } from "./enter.js";
import type { Lane } from "./jobs.js";
import { publish } from "./publish.js";

/** Volumes whose lane runs on their thread. A wrapper around one is another object, and so sees every call. */
export const threadLanes = new WeakMap<Volume, Lane>();

export const laneOf = (volume: Volume): Lane =>
  threadLanes.get(volume) ?? {
    enter: (entry) => enter(volume, entry),
    publish: (publication) => publish(volume, publication),
  };

/** How many operations of this process the lane has finished, how many on the volume's thread, and with a kept baton. */
export const laneCounts = { finished: 0, onThread: 0, kept: 0 };
