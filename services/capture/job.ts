/** A capture job as the volume keeps it. All of it is stored as JSON. */

import type * as jobs from "../jobs/job.js";
import { begunBy } from "../jobs/job.js";
import type { FilePath } from "../model/paths/path.js";
import type { Keep } from "../model/restore-points.js";
import type { CaptureRoom } from "./engine/space.js";
import type { Problem } from "./problems.js";

export interface CaptureJobRequest extends jobs.JobRequest {
  readonly path: FilePath | "";
  readonly exclude: readonly string[];
  readonly excludeWarnings?: string[];
  readonly isScheduled?: boolean;
  /** Distinguishes the job's schedule from a later one for the same path. A stored job may lack it. */
  readonly scheduleId?: string | undefined;
  /**
   * Set if the scheduled path is a deployment of `safefile deploy`. The job then captures the current release's
   * directory. This field has the path that was scheduled, and the symlink that points to that release.
   */
  readonly deployed?: { readonly path: string; readonly link: FilePath };
  readonly keep?: Keep | undefined;
}

export const scheduledPathOf = ({ path, deployed }: CaptureJobRequest): string => deployed?.path ?? path;

export const NO_COUNTS = {
  entriesExamined: 0,
  entriesTotal: 0,
  entriesDone: 0,
  bytesTotal: 0,
  bytesDone: 0,
  entriesNew: 0,
  entriesChanged: 0,
  entriesDeleted: 0,
  entriesFailed: 0,
  entriesSkipped: 0,
};

export type JobProgress = typeof NO_COUNTS & {
  state: jobs.JobState;
  counting: boolean;
  room?: CaptureRoom;
  entriesUnsteady?: number;
};

export interface CaptureStatus extends jobs.JobStatus {
  readonly progress: JobProgress;
  /** The first paths that could not be captured. Set only in the final entry of the job's log. */
  readonly problems?: readonly Problem[];
  /** The first files that changed while they were read. Set only in the final entry of the job's log. */
  readonly unsteadyPaths?: readonly string[];
}

export interface CaptureEntry {
  readonly status: CaptureStatus;
}

export type CaptureJob = jobs.Job<CaptureJobRequest>;
export type CaptureView = jobs.JobView<CaptureJobRequest, CaptureEntry>;

export const CAPTURES: jobs.JobKind<CaptureJobRequest, CaptureEntry> = {
  noun: "capture",
  reason: "RECOVERY_CAPTURE",
  idKey: "capture_id",
  kept: "What was captured stays",
  smaller: "capture smaller trees",
  whereIds: "use an id from `safefile jobs`. Captures are kept for 30 days, and of a schedule only the newest ones",
  // Nobody watches the progress of a scheduled capture, so it skips counting the totals.
  firstEntry: (job) => ({
    status: { ...begunBy(job), progress: { ...NO_COUNTS, state: "RUNNING", counting: !job.request.isScheduled } },
  }),
  unfinished: () => "What was captured stays. A new capture stores the rest.",
  incomplete({ status: { progress } }) {
    if (progress.state === "SUCCEEDED") return undefined;
    const entries = `${progress.entriesFailed} ${progress.entriesFailed === 1 ? "entry" : "entries"}`;
    const sentence = `${entries} could not be captured; all others are protected. Remove the cause, or exclude them.`;
    return { cause: "paths_failed", sentence };
  },
};
