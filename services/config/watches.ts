/** The settings of the calls that follow changes and events. */
import { number } from "./fields.js";

export const watchSettings = {
  changesKeptMax: number(
    100_000,
    100,
    10_000_000,
    "How many changes Redis keeps for watches that resume, at some 150 bytes each. A watch that resumes from an older token gets a gap.",
  ),
  watchersMax: number(
    4_096,
    1,
    10_000,
    "Concurrent watches of files and followers of trees in one replica. Each watch has a queue in memory.",
  ),
  watchBufferMax: number(
    1_000,
    10,
    100_000,
    "How many changes may wait in memory for one WatchFiles caller. It gets further ones from Redis, and a gap once it is `changesKeptMax` behind.",
  ),
  watchHeartbeatMs: number(
    10_000,
    50,
    600_000,
    "How long a watch stays silent before its caller gets a heartbeat with the current resume token.",
  ),
  eventWatchesMax: number(
    64,
    1,
    10_000,
    "Concurrent WatchEvents calls in one replica. Each reads the volume regularly.",
  ),
  watchPollMs: number(
    1_000,
    10,
    60_000,
    "Interval at which WatchEvents and WatchLocks look for what happened on other replicas.",
  ),
};
