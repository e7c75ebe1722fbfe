import { setFlagsFromString } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";
import { announceBuild } from "../build.js";

/** Call this before each start of a thread. Returns the limits of its heap, whose garbage counts towards the budget. */
export function prepareThread(): ResourceLimits {
  announceBuild();
  // The replica's `--max-semi-space-size` would override the limit, and give each thread 32 MiB. V8 reads the flag only
  // when it creates a heap, so the event loop keeps its size.
  setFlagsFromString("--max-semi-space-size=0");
  return { maxYoungGenerationSizeMb: 6 };
}
