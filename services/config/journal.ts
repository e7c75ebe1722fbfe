/** The settings of the journal, its checkpoints and recovery. */
import { KiB, MiB, number } from "./fields.js";

export const journalSettings = {
  segmentBytesMax: number(
    64 * MiB,
    MiB,
    1024 * MiB,
    "Size of a journal segment. A replica that looks for one record in another's journal reads whole segments, the newest first.",
  ),
  journalGrowBytes: number(
    MiB,
    64 * KiB,
    64 * MiB,
    "How many bytes the journal is extended by with zeros in advance, so that most flushes do not have to record a new file size.",
  ),
  journalReserveBytes: number(
    64 * KiB,
    4 * KiB,
    MiB,
    "How many zeroed bytes the journal keeps in reserve, so that aborts can still be recorded on a full volume.",
  ),
  recordBytesMax: number(
    8 * MiB,
    2 * MiB,
    64 * MiB,
    "The largest journal record. A reader takes a greater length for damage.",
  ),
  recordsCachedBytesMax: number(32 * MiB, 0, 1024 * MiB, "Memory for decoded journal records of recently used paths."),
  headsCachedMax: number(
    100_000,
    1,
    10_000_000,
    "For how many paths a replica remembers the file's attributes and its ownership record. This saves calls to the volume and shows cheaply whether another program has changed the file.",
  ),
  checkpointMs: number(
    10_000,
    10,
    3_600_000,
    "Interval between two checkpoints. After a power cut, a replica reads only what the journals hold since their last checkpoints.",
  ),
  checkpointBytes: number(
    64 * MiB,
    64 * KiB,
    16 * 1024 * MiB,
    "A checkpoint is written at once when the journal has grown by this much, which bounds what is read after a power cut.",
  ),
  recoverParallel: number(
    64,
    1,
    1_000,
    "How many paths a replay or a rebuild of the index handles at once. Each holds the content of one record in memory.",
  ),
  requestIdKeepMs: number(
    24 * 3_600_000,
    60_000,
    30 * 24 * 3_600_000,
    "How long the outcome of a `request_id` is kept. A call repeated later makes its change again.",
  ),
};
