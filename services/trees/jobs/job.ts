/** A tree job as the volume keeps it. All of it is stored as JSON. */

import type * as jobs from "../../jobs/job.js";
import { begunBy } from "../../jobs/job.js";
import type { JobAction } from "../../jobs/job-rights.js";
import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { StoredWarnings } from "../../model/warnings.js";

/** Every revision that a job makes has this label, with the job's id. An undo selects by it. */
export const JOB_LABEL = "tree-job";

export type TreeWork = { readonly path: FilePath } & (
  | { readonly action: "delete"; readonly target?: undefined; readonly merge?: undefined }
  | { readonly action: "move" | "copy"; readonly target: FilePath; readonly merge: boolean }
);

export type TreeJobRequest = jobs.JobRequest &
  TreeWork & {
    readonly priority: number;
    /** The lock of the caller under which the job acts. */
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
   * The batch that a runner was about to submit. A lookup of its request id shows whether it has committed. `attempt`
   * enters the request's digest, to distinguish attempts at the same batch.
   */
  readonly pending?: { readonly attempt: number; readonly entries: number; readonly isLast: boolean } | undefined;
}

export interface TreeJobEntry {
  readonly status: TreeJobStatus;
}

export type TreeJobView = jobs.JobView<TreeJobRequest, TreeJobEntry>;

export const treesOfJob = ({ path, target }: TreeWork): FilePath[] => (target ? [path, target] : [path]);

/** What the caller must be allowed to do with whole trees. */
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
  firstEntry: ({ creator }) => ({
    status: {
      ...begunBy(creator),
      progress: { state: "RUNNING", counting: true, entriesTotal: 0, entriesDone: 0, batchesDone: 0 },
    },
  }),
};
