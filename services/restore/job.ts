/** A restore job as the volume keeps it. All of it is stored as JSON. */

import type * as jobs from "../jobs/job.js";
import { begunBy } from "../jobs/job.js";
import type { DeletionPart } from "../past/last-deletion.js";
import { kindOf } from "./kinds.js";
import type { RestoreRequest } from "./request.js";
import { fits, noSpaceForRestore, type RestoreSpace } from "./space/refusal.js";
import type { Drop, RestoreItem } from "./step.js";

export { hasEnded } from "../jobs/job.js";

export type RestoreJob = jobs.Job<RestoreRequest>;
export type RestoreView = jobs.JobView<RestoreRequest, RestoreLogEntry>;
/** The state of a restore job. Whatever the state, a file whose restore has failed or has not begun is unchanged. */
export type RestoreState = jobs.JobState;

const NO_COUNTS = {
  filesExamined: 0,
  filesTotal: 0,
  filesDone: 0,
  filesRestored: 0,
  filesSkipped: 0,
  filesDeleted: 0,
  filesFailed: 0,
  filesLeft: 0,
  bytesTotal: 0,
  bytesDone: 0,
  filesPerSecond: 0,
  bytesPerSecond: 0,
};

/** The findings of the planner that belong to no single step. */
export interface Remarks {
  /** How many live files did not exist at the restore point, and are not deleted. */
  filesExtra?: number | undefined;
  /** A few examples of the files that `filesExtra` counts. */
  extraPaths?: readonly string[] | undefined;
  pointNote?: string | undefined;
  /** The id of an alarm that counts a content which the job writes as ruined. */
  alarm?: string | undefined;
  /** Nothing was selected, and the history has lost records, which may have been those of the point. */
  hasLostRecords?: boolean | undefined;
  /** The earlier parts of a deleted directory, which the point lacks. Newest first. */
  missingParts?: readonly DeletionPart[] | undefined;
  room?: RestoreSpace | undefined;
  /** At how many paths the plan drops a content whose `signs` are 0. Undefined if it drops nothing. */
  filesPossibleWork?: number | undefined;
}

export type RestoreProgress = typeof NO_COUNTS &
  Remarks & {
    state: RestoreState;
    currentPath: string;
    counting: boolean;
    /** The job has waited for the lease on its tree for some time. `currentPath` is what it waits for. */
    isWaiting?: true | undefined;
    filesReplaced?: number;
    contentsDropped?: number;
    bytesDropped?: number;
    ownersNotKept?: number;
    attributesNotKept?: number;
    /** The existing files that the job has opened to more users. */
    modesWidened?: number;
    entriesNarrowed?: number;
    timesNotKept?: number;
    filesUnsteady?: number;
    /** The restored files with `mayLoseWork`. */
    filesInDoubt?: number;
    /** The files with `isPartial`. */
    filesPartial?: number;
    hardLinksNotKept?: number;
    directoryTimesNotKept?: number;
    /** Examples of the directories that `directoryTimesNotKept` counts. */
    undatedPaths?: readonly string[];
    /**
     * Like `filesDone` and `bytesDone`, but including the files that a running transaction has written and not yet
     * committed. They are for progress displays, and do not fall if that transaction fails.
     */
    filesProcessed?: number;
    bytesProcessed?: number;
    remainingMs?: number | undefined;
  };

/** The state of a job after one entry of its log. */
export interface RestoreStatus extends jobs.JobStatus {
  readonly progress: RestoreProgress;
  /**
   * The name and the number of the files that store the plan; undefined until planning is complete. The plan's steps
   * run only after this is set.
   */
  readonly plan?: { readonly name: string; readonly pages: number };
  /** The numbers of the log entries that hold the first `FAILURES_MAX` failed items. */
  readonly failedIn: readonly number[];
}

/** One entry of a job's log: what was done since the entry before, and the status after it. */
export interface RestoreLogEntry {
  readonly status: RestoreStatus;
  /** The positions in the plan of the steps that were completed. */
  readonly done: readonly number[];
  readonly items: readonly RestoreItem[];
  readonly drops?: readonly Drop[];
}

const LOST_RECORDS =
  "Nothing was changed: no revision of that point is left there, and the history has lost records through damage. `safefile verify` names the damage. A mirror or a backup may bring them back; otherwise restore another point.";

export const FAILURES_MAX = 100;

export const firstStatus = (job: RestoreJob): RestoreStatus => ({
  ...begunBy(job),
  failedIn: [],
  progress: { ...NO_COUNTS, state: "RUNNING", currentPath: "", counting: true },
});

export const RESTORES: jobs.JobKind<RestoreRequest, RestoreLogEntry> = {
  noun: "restore",
  reason: "RECOVERY_RESTORE",
  idKey: "restore_id",
  kept: "Restored files stay restored",
  smaller: "restore smaller trees",
  whereIds: "use an id from `safefile jobs`. Restores are kept for 30 days",
  firstEntry: (job) => ({ status: firstStatus(job), done: [], items: [] }),
  unfinished,
  incomplete,
};

function unfinished({ job: { request }, status: { plan, progress } }: RestoreView): string {
  if (request.dryRun) return "It was a dry run, so nothing was changed, and its plan cannot be applied.";
  if (!plan) return "No file was restored.";
  const { filesTotal, filesDone, filesFailed } = progress;
  const rest = filesTotal - filesDone + filesFailed;
  if (rest === 0) return "It had reached every path, and restored files stay restored.";
  const counts = `${rest.toLocaleString("en")} of ${filesTotal.toLocaleString("en")} paths ${rest === 1 ? "was" : "were"}`;
  return `${counts} not restored. Restored files stay restored. To finish, ${kindOf(request).says.again}.`;
}

/**
 * Why the job counts as incomplete; undefined if it does not. Owners and directory mtimes that could not be restored
 * are ignored here: without root, a second run could not restore them either.
 */
function incomplete(view: RestoreView): jobs.Incomplete | undefined {
  const found = flawOf(view);
  const missing = view.status.progress.missingParts?.reduce((sum, { files }) => sum + files, 0);
  if (!missing) return found;
  const verb = view.job.request.dryRun ? "would still be" : missing === 1 ? "is still" : "are still";
  const sentence = `${files(missing)} of the directory ${verb} missing: a capture may have run in the middle of its deletion, and this point has only what was left then.`;
  // The last part of a deletion may have no file at all.
  if (!found || found.cause === "nothing_selected") return { cause: "parts_missing", sentence };
  return { ...found, sentence: `${found.sentence} ${sentence}` };
}

const files = (count: number) => `${count} ${count === 1 ? "file" : "files"}`;

function flawOf({ job, status }: RestoreView): jobs.Incomplete | undefined {
  const { filesTotal, filesFailed, filesLeft, filesInDoubt = 0, hardLinksNotKept = 0, room } = status.progress;
  if (room && !fits(room)) return { cause: "no_room", sentence: noSpaceForRestore(job.request, room).message };
  if (filesFailed > 0) {
    const sentence = job.request.dryRun
      ? `${files(filesFailed)} would fail. Remove the causes${hasChanges(status) ? ", or apply the plan to restore the others" : ", and try again"}.`
      : `${files(filesFailed)} could not be restored and did not change. Remove the causes, then run it again to do what is left.`;
    return { cause: "paths_failed", sentence };
  }
  if (status.progress.alarm) {
    const rest = filesLeft > 0 ? ` The job also names ${files(filesLeft)} that it leaves alone.` : "";
    const advice = "To go back to before that damage, run the command that `safefile incidents` gives for the alarm.";
    const sentence = `Some of these contents have the damage of the alarm ${status.progress.alarm}. ${advice}${rest}`;
    return { cause: "inside_damage", sentence };
  }
  const partly = Object.entries({ "left alone": filesLeft, "taken back only in part": status.progress.filesPartial })
    .flatMap(([what, count]) => {
      const verb = job.request.dryRun ? "would be" : count === 1 ? "was" : "were";
      return count ? `${files(count)} ${verb} ${what}` : [];
    })
    .join(", and ");
  if (partly) return { cause: "paths_left", sentence: `${partly}; the job names the reasons.` };
  if (filesInDoubt > 0) {
    const verb = job.request.dryRun ? "would take" : "took";
    const finding = `The rescue ${verb} back changes of ${files(filesInDoubt)} that may be work`;
    return { cause: "paths_in_doubt", sentence: `${finding}; the job names the files.` };
  }
  if (hardLinksNotKept > 0) {
    const advice = "Remove the cause, then restore the names together to link them.";
    const sentence = `All contents are back, but ${files(hardLinksNotKept)} could not be hard-linked. ${advice}`;
    return { cause: "hard_links_not_kept", sentence };
  }
  if (job.request.missingRelease) {
    const finding = `The snapshot has only the link, so the files in ${job.request.missingRelease} stay as they are.`;
    return { cause: "link_only", sentence: `${finding} To bring them back, restore to a time.` };
  }
  if (filesTotal > 0) return undefined;
  if (status.progress.hasLostRecords) return { cause: "nothing_selected", sentence: LOST_RECORDS };
  return { cause: "nothing_selected", sentence: kindOf(job.request).says.nothingSelected };
}

/** Whether the job has changed, or as a dry run would change, any path. */
export const hasChanges = ({ progress }: RestoreStatus): boolean => progress.filesRestored + progress.filesDeleted > 0;

/** The prefix of the request ids of a job's changes. The position of the step or transaction in the plan follows. */
export const requestPrefixOf = (id: string): string => `${id}:`;
export const requestIdOf = ({ id }: RestoreJob, position: number): string => `${requestPrefixOf(id)}${position}`;
/**
 * Extracts the job id from the request id of a job's change. Treat it as a hint: any caller can choose such a request
 * id.
 */
export const restoreIdIn = (requestId: string): string | undefined => /^([0-9A-Z]{26}):\d+\+?$/.exec(requestId)?.[1];
export const transactionIdOf = (job: RestoreJob, transaction: number): string => `${requestIdOf(job, transaction)}+`;
