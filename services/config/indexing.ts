/** How long a replica waits for Redis, and how far the index may fall behind. */
import { MiB, number } from "./fields.js";

export const indexSettings = {
  redisTimeoutMs: number(
    1_000,
    10,
    60_000,
    "How long a lock server may take to answer before it counts as unavailable.",
  ),
  indexTimeoutMs: number(5_000, 10, 60_000, "How long a command to the index in Redis may take before it fails."),
  indexBytesMax: number(
    256 * MiB,
    0,
    1024 * 1024 * MiB,
    "About how much memory of Redis the revisions and paths of a volume may take. Beyond it, the oldest packed revisions go, and the packs answer for them. Request ids and the log for watchers come on top.",
  ),
  indexBacklogMax: number(
    10_000,
    1,
    1_000_000,
    "How many committed changes may wait to be added to the index. New changes are refused until Redis has caught up.",
  ),
  indexGatherMs: number(
    50,
    0,
    1_000,
    "Least time between two batches for the index. A batch costs Redis nearly the same whatever its size, so gathering saves work. The first batch after a pause and a full one go at once.",
  ),
  notIndexedMax: number(
    1_000,
    1,
    1_000_000,
    "How many revisions of one path may be missing in the index. With more, changes of the path are refused until the index is rebuilt.",
  ),
};
