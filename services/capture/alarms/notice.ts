/** Builds the incident, including its message, that tells the user of an alarm about mass deletion or damage. */
import type { SnapshotCatalog } from "../../history/catalog/catalog.js";
import { contentTimeOf } from "../../history/snapshots/captured-states.js";
import type { Evidence } from "../../model/damage.js";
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

export async function noticeOf(
  catalog: SnapshotCatalog,
  { good, finding: { timeMs, isRuinous: _, ...finding } }: OpenAlarm,
  details: AlarmDetails | undefined,
  isFollowUp: boolean,
) {
  const { id, name, path } = good;
  const snapshotMs = contentTimeOf(good, await catalog.capturesAbove(path));
  const { files, deleted, rewritten, isGone } = finding;
  const restorePath = details?.tree;
  const command = restoreCommandOf(good);
  const evidence = details?.evidence.map((each) => ({ ...each, description: descriptionOf(each) })) ?? [];
  const earlier = openAlarmsIn(await catalog.snapshotsAbove(path)).filter((each) => each.good.id < id);
  const later = details?.later;
  const tree = path || "the volume";
  const sentences = [
    isGone
      ? `${path} is gone: another program has deleted or renamed it, with ${filesText(deleted)}.`
      : `Other programs have deleted ${deleted} and rewritten ${rewritten} of the ${files} files in ${tree}.`,
    ...evidence.map(({ description }) => description),
    details && rewritten > 0 && evidence.length === 0 && "The contents show no sign of encryption.",
    restorePath && `So far, the damage lies in ${restorePath}.`,
    details?.continues
      ? "Files that an earlier alarm has counted are still ruined, so this one replaces it, and has its good state."
      : isFollowUp && "The damage has gone on, so this alarm replaces the one before it.",
    // Name the good state first: a reader in a hurry copies the first snapshot name in the message.
    later &&
      `The good state is ${name} (the snapshot ${later.snapshot} has later work, but also ${later.lost || "some"} of these losses).`,
    details?.newer &&
      `The good state lacks ${details.newer} further lost ${details.newer === 1 ? "file that was" : "files that were"} created after it. ` +
        "The command brings back the last sound revision of each.",
    earlier.length > 0 &&
      "An earlier alarm is still open. Unless its damage was undone or wanted, run its command, too.",
    earlier.filter((each) => each.good.path === path).length >= STAYING.first &&
      `While ${STAYING.first} earlier alarms are open, Safefile closes this one after ${STAYING.last} later ones.`,
    // Keep this wording: released versions of the CLI truncate the message at this sentence.
    "Its state before that is kept until 30 days after this incident is closed.",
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
