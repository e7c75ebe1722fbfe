/**
 * The settings of compaction. Retention policies are not settings: they are stored on the volume, so that all replicas
 * apply the same policies.
 */
import { file, HOUR_MS, MiB, number } from "./fields.js";

export const historySettings = {
  compactMs: number(
    300_000,
    50,
    24 * HOUR_MS,
    "The pause between two runs of [compaction and retention](history.md). A replica begins a new journal segment as often.",
  ),
  compactBytesPerSecond: number(
    64 * MiB,
    0,
    16 * 1024 * MiB,
    "How fast compaction reads. Keep it well above the rate at which contents are written. 0 means no limit.",
  ),
  packKeyFile: file(
    "A file of keys that [encrypt packs](history.md#encrypt-the-history): 64 hex digits on each line. The first key encrypts, and all decrypt. It is read at the start.",
  ),
};
