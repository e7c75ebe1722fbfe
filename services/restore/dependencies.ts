import type { History } from "../history/history.js";
import type { Archive } from "../history/store/archive.js";
import type { JobsDependencies } from "../jobs/dependencies.js";
import type { JobAction } from "../jobs/job-rights.js";
import type { PassingRequest } from "../locks/client-locks/passing-lease.js";
import type { TreeLease } from "../locks/leases/tree-lease.js";
import type { CapturedTrees } from "../model/captured-state.js";
import type { RequestName } from "../model/owned-id.js";
import type { FilePath } from "../model/paths/path.js";
import type { OperationRecord } from "../model/record.js";
import type { Snapshot } from "../model/snapshot.js";
import type { PastParts } from "../past/dependencies.js";
import type { Outcomes } from "../read/query/outcomes.js";
import type { Journals } from "../storage/journal/journals.js";
import type { Store } from "../storage/objects/store.js";
import type { Heads } from "../storage/protocol/heads.js";
import type { Reserve } from "../volume/reserve/reserve.js";
import type { Contents } from "../write/pipeline/contents.js";
import type { Submit } from "../write/pipeline/submit.js";
import type { Archives } from "./archives.js";
import type { RestoreJob, RestoreLogEntry } from "./job.js";
import type { RestoreRequest } from "./request.js";
import type { RestoreStore } from "./restore-store.js";

export type { JobAction };

/** The dependencies of restore, undo and import jobs. */
export interface RestoreDependencies extends JobsDependencies<RestoreRequest, RestoreLogEntry>, PastParts {
  readonly jobs: RestoreStore;
  readonly archive: Archive;
  readonly journals: Journals;
  readonly heads: Heads;
  readonly store: Store;
  readonly reserve: Pick<Reserve, "growth">;
  readonly outcomes: Outcomes;
  /** Checks files against the configured content rules; undefined if there are no rules. */
  readonly contents: Contents | undefined;
  readonly archives?: Archives;
  /**
   * `hold` keeps retention from pruning the revisions that a job will restore, until `release` is called. It protects
   * either all states of `path` since a given time, or the state of `path` in a given snapshot.
   */
  readonly history: Pick<History, "compact" | "dropping" | "rebuiltMs"> & {
    hold(id: string, path: FilePath | "", since: number | Snapshot): Promise<void>;
    release(id: string): Promise<void>;
    catalog(): Promise<CapturedTrees>;
  };
  readonly limits: Readonly<
    Record<"restoresMax" | "restoreParallel" | "restoreGroupMin" | "operationsMax" | "lockWaitMs", number>
  >;
  /** Aborted when the replica gives up waiting for running changes. Those that are not yet journaled then stop. */
  readonly aborting: AbortSignal;
  readonly submit: Submit;
  readonly large: {
    /** Looks a request id up: returns the record of the large transaction that has already committed it, if any. */
    earlier(request: RequestName & { readonly isRepeatable: boolean }): Promise<OperationRecord | undefined>;
  };
  /** Takes a lease on a tree. */
  claim(job: RestoreJob, tree: FilePath | "", signal: AbortSignal, passing: PassingRequest): Promise<TreeLease>;
  /** Throws LOCK_LOST if the request names a lock that its caller does not hold. */
  checkLock(request: RestoreRequest): Promise<void>;
}
