/**
 * The stored form of a tree job, a background job that moves, copies or deletes a directory tree in batches. These
 * types are written to the volume as JSON.
 */

import type * as jobs from "../../jobs/job.js";
import { begunBy } from "../../jobs/job.js";
import type { JobAction } from "../../jobs/job-rights.js";
import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { StoredWarnings } from "../../model/warnings.js";

export type TreeWork = { readonly path: FilePath } & (
  | { readonly action: "delete"; readonly target?: undefined; readonly merge?: undefined }
  | { readonly action: "move" | "copy"; readonly target: FilePath; readonly merge: boolean }
);

export type TreeJobRequest = jobs.JobRequest &
  TreeWork & {
    readonly priority: number;
    /** A client lock that the caller holds. The job runs under this lock instead of waiting for it. */
    readonly lockId?: LeaseId | undefined;
  };

export interface TreeJobStatus extends jobs.JobStatus {
  readonly progress: jobs.JobStatus["progress"] & {
    readonly entriesTotal: number;
    readonly entriesDone: number;
    readonly batchesDone: number;
    readonly ownersNotKept?: number;
    readonly attributesNotKept?: number;
    readonly warnings?: StoredWarnings | undefined;
  };
  /**
   * The batch that was about to be submitted. After a crash, a lookup of the batch's request id shows whether it has
   * committed. `attempt` is hashed into the request's digest, to distinguish attempts at the same batch.
   */
  readonly pending?: { readonly attempt: number; readonly entries: number; readonly isLast: boolean } | undefined;
}

export interface TreeJobEntry {
  readonly status: TreeJobStatus;
}

export type TreeJobView = jobs.JobView<TreeJobRequest, TreeJobEntry>;

export const treesOfJob = ({ path, target }: TreeWork): FilePath[] => (target ? [path, target] : [path]);

/** The permissions that the caller needs for the job, as pairs of an action and the root of a tree. */
export function neededRightsOf({ action, path, target, merge }: TreeWork): [JobAction, FilePath][] {
  const copy: [JobAction, FilePath][] = target
    ? [
        ["read", path],
        ["write", target],
      ]
    : [];
  if (action !== "copy") return [...copy, ["delete", path]];
  return merge ? [...copy, ["read", target]] : copy;
}

export const TREE_JOBS: jobs.JobKind<TreeJobRequest, TreeJobEntry> = {
  noun: "tree job",
  reason: "TREE_JOB",
  idKey: "job_id",
  kept: "Its committed batches stay",
  smaller: "lower treeBatchEntriesMax",
  whereIds: "use an id from `safefile jobs`. Jobs are kept for 30 days",
  firstEntry: (job) => ({
    status: {
      ...begunBy(job),
      progress: { state: "RUNNING", counting: true, entriesTotal: 0, entriesDone: 0, batchesDone: 0 },
    },
  }),
  unfinished({ status: { progress } }) {
    const rest = progress.entriesTotal - progress.entriesDone;
    const counts = rest > 0 ? ` ${rest} of ${progress.entriesTotal} entries were not reached.` : "";
    return `Its committed batches stay.${counts} Start a new job for the rest.`;
  },
};
