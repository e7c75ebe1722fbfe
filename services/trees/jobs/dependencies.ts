import type { JobRights } from "../../jobs/job-rights.js";
import type { JobsDependencies } from "../../jobs/jobs.js";
import type { ClientLocks } from "../../locks/client-locks/client-locks.js";
import type { Leases } from "../../locks/leases/leases.js";
import type { Submit } from "../../write/pipeline/submit.js";
import type { LargeTransactions } from "../large-transactions.js";
import type { TreeJobEntry, TreeJobRequest } from "./job.js";

/** What tree jobs work with. */
export interface TreeJobDependencies extends JobsDependencies<TreeJobRequest, TreeJobEntry> {
  readonly submit: Submit;
  readonly large: Pick<LargeTransactions, "earlier">;
  readonly leases: Leases;
  readonly clientLocks: Pick<ClientLocks, "assertLasts" | "using">;
  readonly rights: JobRights;
  readonly limits: Readonly<Record<"treeJobsMax" | "treeBatchEntriesMax" | "lockWaitMs", number>>;
  /** Aborted when changes that have not committed must stop. */
  readonly aborting: AbortSignal;
}
