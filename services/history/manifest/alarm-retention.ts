/**
 * Until an alarm is settled, its rescue needs the last sound revision of each file, also of one that is newer than the good
 * state. Retention cannot tell which one that is. So it keeps each revision that another program has replaced or deleted
 * since the good state. A purge and `--make-room` may still remove them.
 */
import { type OpenAlarm, type Snapshot, unsettledAlarmsIn } from "../../model/snapshot.js";
import type { PathManifest } from "./path-manifest.js";

/**
 * Losses that are found later than this after an alarm get no protection from it, or an alarm that nobody closes would
 * end all retention in its tree. If they are many, they get an alarm of their own.
 */
const LATER_MS_MAX = 30 * 24 * 3_600_000;

/** By list of snapshots. Many paths have the same list. */
const alarms = new WeakMap<readonly Snapshot[], OpenAlarm[]>();

/** The good state of an unsettled alarm that keeps a content of the path, found lost at `foundMs`. */
export function keepingAlarmOf({ snapshots }: PathManifest, foundMs = 0): Snapshot | undefined {
  if (!alarms.has(snapshots)) alarms.set(snapshots, unsettledAlarmsIn(snapshots));
  return alarms
    .get(snapshots)
    ?.find(({ good, finding }) => good.timeMs <= foundMs && foundMs <= finding.timeMs + LATER_MS_MAX)?.good;
}
