import { type PurgeRevisionsResponse, RemainingReason, SafefileError } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { withPurgeProgress } from "./purge-progress.js";
import { agrees } from "./question.js";
import { Reasons } from "./reasons.js";
import { showRemoved } from "./retention.js";
import { timeText } from "./shown.js";

interface PurgeFlags {
  readonly revision?: number;
  readonly recursive?: boolean;
  readonly keepLive?: boolean;
  readonly rewriteSnapshots?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const REASONS: Readonly<Record<number, string>> = {
  [RemainingReason.NEWEST]:
    "it is the newest revision; overwrite or delete the file and purge again, or give --keep-live",
  [RemainingReason.PINNED]: "it is pinned; unpin it, then purge again",
  [RemainingReason.SNAPSHOT]: "purge again with --rewrite-snapshots, or after deleting each snapshot that has it",
  [RemainingReason.HELD]: "a running restore or export needs it; purge again after that",
  [RemainingReason.IN_USE]: "the path was in use; purge again",
  [RemainingReason.SAME_CONTENT]: "it has the same content, as a copy or as a file of its own; this purge leaves it",
  [RemainingReason.SHARED_BYTES]: "it shares a part of the content; this purge leaves it",
};
const UNANSWERED = new Set(["UNAVAILABLE", "DEADLINE_EXCEEDED"]);
const REPEAT = "It may have removed some or all of the revisions. Run it again to finish it.";
const MOVED_OUT = "it was moved out of the purged path; purge it, too";
/** The most edited snapshots that the text names. */
const EDITED_NAMED = 10;

/** `purge PATH` */
export async function purge(context: CommandContext, typed: string, flags: PurgeFlags): Promise<void> {
  const { client, output, timeoutMs, signal } = context;
  const { revision, recursive = false, keepLive = false, rewriteSnapshots = false, dryRun = false } = flags;
  const path = filePath(typed);
  if (revision && recursive) throw new CliError("give --revision or -r, not both", EXIT.usage);
  if (revision && keepLive) throw new CliError("give --revision or --keep-live, not both", EXIT.usage);
  const options = { revision, recursive, keepLive, rewriteSnapshots, deadlineMs: timeoutMs, signal };
  const call = (dry: boolean) =>
    withPurgeProgress(context, (progressId) => client.purge(path, { ...options, dryRun: dry, progressId }));
  if (!dryRun && !flags.yes) {
    if (!output.isAttended)
      throw new CliError("A purge cannot be undone. Nothing was removed; try --dry-run, then give --yes.", EXIT.usage);
    await show(context, await call(true), true);
    if (!(await agrees(context))) throw new CliError("Nothing was removed.");
  }
  const answer = await call(dryRun).catch((error: unknown) => {
    if (dryRun || !(error instanceof SafefileError) || error.reason || !UNANSWERED.has(error.status)) throw error;
    throw new CliError(`The purge got no answer: ${error.message}`, EXIT.unknown, { details: [REPEAT], cause: error });
  });
  await show(context, answer, dryRun);
  if (answer.complete) return;
  const verb = answer.remaining.length === 0 ? "may not be" : dryRun ? "would not be" : "is not";
  throw new CliError(`The content ${verb} gone from all of the store.`, EXIT.partial);
}

async function show(context: CommandContext, answer: PurgeRevisionsResponse, dryRun: boolean): Promise<void> {
  const { output } = context;
  const [done, stays, stay] = dryRun
    ? ["would remove", "would remain", "would remain"]
    : ["removed", "remains", "remain"];
  await showRemoved(context, done, answer.removed);
  const reasons = new Map<string, Reasons>();
  for (const { path, revision, reason, snapshots, movedOut } of answer.remaining) {
    const document = { event: "remaining", path, revision: Number(revision), reason: RemainingReason[reason] };
    await output.item({ ...document, ...(snapshots[0] && { snapshots }), ...(movedOut && { movedOut }) });
    const where = snapshots[0] ? ` (in the snapshot${snapshots[1] ? "s" : ""} ${snapshots.join(", ")})` : "";
    const same = reasons.get(where) ?? new Reasons("", "revisions", ` ${stays}${where}`, ` ${stay}${where}`);
    reasons.set(where, same);
    const why = movedOut ? MOVED_OUT : (REASONS[reason] ?? "for a reason that this version does not know");
    same.add(`r${revision} of ${path}`, why);
  }
  if (!output.json) await output.item({}, ...[...reasons.values()].flatMap(({ lines }) => lines));
  for (const name of answer.unreached)
    await output.item(
      { event: "unreached", name },
      `${placeText(name)} may hold the content, and a purge does not reach it`,
    );
  await showEdited(context, answer.editedSnapshots, dryRun);
  const { complete, truncated, warnings } = answer;
  const revisionsRemoved = Number(answer.revisionsRemoved);
  const bytesRemoved = Number(answer.bytesRemoved);
  const mirrorLeaveTime = timeText(answer.mirrorLeaveTime);
  const counts = {
    revisionsRemoved,
    bytesRemoved,
    pathsForgotten: Number(answer.pathsForgotten),
    jobsEdited: Number(answer.jobsEdited),
  };
  const keptNames = answer.keptNames.map(({ place, reason, leaveTime }) => ({
    place,
    reason,
    leaveTime: timeText(leaveTime),
  }));
  await output.item(
    {
      event: "summary",
      dryRun,
      complete,
      ...counts,
      truncated,
      warnings,
      keptNames,
      ...(mirrorLeaveTime && { mirrorLeaveTime }),
    },
    `${done} ${count(revisionsRemoved, "revision")}, with ${sizeText(bytesRemoved)} of content`,
  );
  if (counts.jobsEdited > 0) output.note(`The purged names have left ${count(counts.jobsEdited, "job")}.`);
  for (const warning of warnings) output.note(warning);
  for (const { place, reason, leaveTime } of keptNames)
    output.note(
      `Names of purged paths stay in ${placeText(place)}${leaveTime ? ` until about ${leaveTime}` : ""}. ${reason}`,
    );
  if (mirrorLeaveTime)
    output.note(
      `Earlier states in the mirror keep purged revisions until ${mirrorLeaveTime}. After the purge, ${output.proposal`mirror prune`} removes them at once.`,
    );
  if (truncated) output.note("The list was cut, and the counts are complete. A narrower path gives a shorter list.");
}

const placeText = (name: string): string => (name.startsWith("/") ? name : `.safefile/${name}`);

async function showEdited({ output }: CommandContext, snapshots: readonly string[], dryRun: boolean): Promise<void> {
  if (snapshots.length === 0) return;
  const names = snapshots.slice(0, EDITED_NAMED).join(", ") + (snapshots.length > EDITED_NAMED ? ", and more" : "");
  const text = `${dryRun ? "would take" : "took"} the path out of ${count(snapshots.length, "snapshot")}: ${names}`;
  await output.item({ event: "edited", snapshots }, text);
}
