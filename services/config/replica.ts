/** The settings for memory, heartbeats, batons (the ownership records of paths) and shutdown. */
import { MEMORY_BYTES_MIN } from "../memory/budget.js";
import { MiB, number, optionalNumber } from "./fields.js";

export const replicaSettings = {
  memoryBytesMax: optionalNumber(
    MEMORY_BYTES_MIN,
    1024 * 1024 * MiB,
    "The most resident memory of a replica; in a smaller cgroup, nine tenths of the cgroup's limit. Near it, caches shrink, and large calls wait or are refused. All other limits apply within it. Unset, it is 512 MiB.",
  ),
  heartbeatMs: number(2_000, 50, 60_000, "Interval between two heartbeats of a replica."),
  incarnationDeadMs: number(
    10_000,
    200,
    600_000,
    "How long a replica's heartbeat must be missing, in Redis and on the volume, before others count the replica as dead.",
  ),
  batonKeepMs: number(
    2_000,
    0,
    10_000,
    "How long a replica that has changed a file twice in a row keeps its ownership of the file; on a local volume only under load. Its next change then takes one rename less. Other replicas do not wait for it. 0 keeps none.",
  ),
  baseSettleMs: number(
    5_000,
    0,
    120_000,
    "How long a replica waits for the cache of a network file system to show a file's newest version, before it takes the difference for a change by another program.",
  ),
  drainMs: number(
    10_000,
    0,
    600_000,
    "How long a replica that shuts down lets the changes under way continue, and then brings the history root and the mirror up to date.",
  ),
  drainMsMax: number(600_000, 0, 3_600_000, "The longest such time that a DrainReplica request may ask for."),
  drainGraceMs: number(
    5_000,
    100,
    60_000,
    "Additional time for changes that have reached the journal and for an orderly exit. Then the process ends in any case.",
  ),
  volumeSilentMs: number(
    8_000,
    100,
    600_000,
    "How long the volume may leave all calls unanswered before the replica refuses requests. Longer than a busy disk needs, shorter than `incarnationDeadMs`, after which others count the replica as dead.",
  ),
};
