/** Builds the incident, including its message, that tells the user of an alarm about mass deletion or damage. */
import type { Manifest } from "../../history/manifest/manifest.js";
import { newestState } from "../../history/snapshots/captured-states.js";
import { capturedUntil } from "../../model/captured-state.js";
import type { Evidence } from "../../model/damage.js";
import { isWithin } from "../../model/paths/path.js";
import { type OpenAlarm, openAlarmsIn, restoreCommandOf } from "../../model/snapshot.js";
import type { AlarmDetails } from "./accident.js";

/**
 * How many of a tree's oldest and newest alarms stay open. The alarms in between are closed automatically. The limit
 * exists because each alarm retains snapshots, and a nightly build that rewrites a tree would open an alarm every day.
 */
export const STAYING = { first: 10, last: 10 };

const filesText = (count: number): string => `${count} ${count === 1 ? "file" : "files"}`;

function descriptionOf({ kind, files, path, example, suffix }: Evidence): string {
  if (kind === "DIRECTORY_LOST") return `All or nearly all of ${path} is lost: ${filesText(files)}.`;
  const what = {
    TYPE_LOST: `lost ${files === 1 ? "its" : "their"} file type`,
    INCOMPRESSIBLE: "stopped compressing",
    NEW_SUFFIX: `got another content under ${suffix ? `the new suffix ${suffix}` : "a new suffix"}`,
    EMPTIED: "became empty",
  }[kind];
  return files === 1 ? `${path} ${what}.` : `${files} files in ${path || "the volume"} ${what}, such as ${example}.`;
}

export function noticeOf(
  { snapshots = [], captures }: Manifest,
  { good, finding: { timeMs, ...finding } }: OpenAlarm,
  details: AlarmDetails | undefined,
  isFollowUp: boolean,
) {
  const { id, name, path } = good;
  // `good` is the snapshot to restore. It was taken of the history when the damage was detected but not yet stored, so
  // it shows the tree as the previous capture saw it. Report the time of that capture, which is the true age of the
  // data.
  const seenMs = newestState(capturedUntil(captures, good.timeMs) ?? [], path)?.lastMs;
  const snapshotMs = Math.min(good.timeMs, seenMs ?? good.timeMs);
  const { files, deleted, rewritten, isGone } = finding;
  const restorePath = details?.tree;
  const command = restoreCommandOf({ name, path: restorePath ?? path });
  const evidence = details?.evidence.map((each) => ({ ...each, description: descriptionOf(each) })) ?? [];
  const earlier = openAlarmsIn(snapshots).filter((each) => each.good.id < id && isWithin(path, each.good.path));
  const later = details?.later;
  const tree = path || "the volume";
  const sentences = [
    isGone
      ? `${path} is gone: another program has deleted or renamed it, with ${filesText(deleted)}.`
      : `Other programs have deleted ${deleted} and rewritten ${rewritten} of the ${files} files in ${tree}.`,
    ...evidence.map(({ description }) => description),
    details && rewritten > 0 && evidence.length === 0 && "The contents show no sign of encryption.",
    restorePath &&
      `The damage lies in ${restorePath}. Capture again once its cause has stopped, in case it has spread.`,
    details?.severeTree &&
      `Outside of ${details.severeTree}, files seem only edited or moved. The command takes that back too, since damage can look the same.`,
    isFollowUp && "The damage has gone on, so this alarm replaces the one before it.",
    // Name the good state first: a reader in a hurry copies the first snapshot name in the message.
    later &&
      `The good state is ${name} (the snapshot ${later.snapshot} has later work, but also ${later.lost || "some"} of these losses).`,
    details?.newer &&
      `The good state lacks ${details.newer} further lost ${details.newer === 1 ? "file that was" : "files that were"} created after it. ` +
        "The command deletes newer files. To add them afterwards, restore the tree with --overwrite never and --as-of a time before their damage.",
    earlier.length > 0 &&
      "An earlier alarm is still open. Unless its damage was undone or wanted, run both commands, the newer one first.",
    earlier.filter((each) => each.good.path === path).length >= STAYING.first &&
      `While ${STAYING.first} earlier alarms are open, Safefile closes this one after ${STAYING.last} later ones.`,
    // Keep this wording: released versions of the CLI truncate the message at this sentence.
    "Its state before that is kept until this incident is closed.",
    `To go back, stop the cause and run \`${command}\`.`,
  ];
  const alarm = {
    ...finding,
    snapshot: name,
    snapshotMs,
    command,
    restorePath,
    evidence,
    laterSnapshot: later?.snapshot,
  };
  return { kind: "ALARM" as const, createTimeMs: timeMs, path, message: sentences.filter(Boolean).join(" "), alarm };
}
