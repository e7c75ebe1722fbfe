/**
 * Until an alarm is settled, its rescue needs the last sound revision of each file, also of one that is newer than the good
 * state. Retention cannot tell which one that is. So it keeps each revision that another program has replaced or deleted
 * since the good state. A purge and `--make-room` may still remove them.
 */
import { isWithin } from "../../model/paths/path.js";
import { type Snapshot, unsettledAlarmsIn } from "../../model/snapshot.js";
import type { Manifest } from "./manifest.js";

/**
 * Losses that are found later than this after an alarm get no protection from it, or an alarm that nobody closes would
 * end all retention in its tree. If they are many, they get an alarm of their own.
 */
const LATER_MS_MAX = 30 * 24 * 3_600_000;

/** Returns a search for the good state of an unsettled alarm that keeps a content of `path`, found lost at `foundMs`. */
export function keepingAlarmOf({ snapshots = [] }: Manifest) {
  const alarms = unsettledAlarmsIn(snapshots);
  return (path: string, foundMs = 0): Snapshot | undefined =>
    alarms.find(
      ({ good, finding }) =>
        good.timeMs <= foundMs && foundMs <= finding.timeMs + LATER_MS_MAX && isWithin(path, good.path),
    )?.good;
}

export function keptByAlarms(manifest: Manifest): (path: string, foundMs: number | undefined) => boolean {
  const alarmOf = keepingAlarmOf(manifest);
  return (path, foundMs) => alarmOf(path, foundMs) !== undefined;
}
