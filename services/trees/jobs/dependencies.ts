import type { JobsDependencies } from "../../jobs/dependencies.js";
import type { JobLocks } from "../../jobs/job-lease.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Submit } from "../../write/pipeline/submit.js";
import type { LargeTransactions } from "../large-transactions.js";
import type { TreeJobEntry, TreeJobRequest } from "./job.js";

/** What tree jobs work with. */
export interface TreeJobDependencies extends JobsDependencies<TreeJobRequest, TreeJobEntry>, JobLocks {
  readonly submit: Submit;
  readonly revisions: Pick<Revisions, "head">;
  readonly large: Pick<LargeTransactions, "earlier">;
  readonly limits: Readonly<Record<"treeJobsMax" | "treeBatchEntriesMax" | "lockWaitMs", number>>;
  /** Fires when the replica must cancel all changes that have not committed yet. */
  readonly aborting: AbortSignal;
}
