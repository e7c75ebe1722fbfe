import type { Journals } from "../journal/journals.js";
import type { TreeLease } from "../leases/tree-lease.js";
import type { FilePath } from "../model/path.js";
import type { Contents } from "../pipeline/contents.js";
import type { Submit } from "../pipeline/submit.js";
import type { Heads } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import type { Files } from "../query/files.js";
import type { Listing } from "../query/listing.js";
import type { Outcomes } from "../query/outcomes.js";
import type { Revisions } from "../query/revisions.js";
import type { Timeline } from "../query/timeline.js";
import type { Volume } from "../volume/volume.js";
import type { Archives } from "./archives.js";
import type { Job } from "./job.js";
import type { JobStore } from "./job-store.js";
import type { ManagedPaths } from "./managed-paths.js";

/** What jobs work with. */
export interface Means {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly jobs: JobStore;
  readonly journals: Journals;
  readonly heads: Heads;
  readonly files: Files;
  readonly listing: Listing;
  readonly revisions: Revisions;
  readonly timeline: Timeline;
  readonly outcomes: Outcomes;
  readonly managed: ManagedPaths;
  /** Undefined without content rules. */
  readonly contents: Contents | undefined;
  readonly archives?: Archives;
  /** A hold keeps retention from removing what a file or tree has held since `timeMs`. */
  readonly history: {
    hold(id: string, path: FilePath | "", timeMs: number): Promise<void>;
    release(id: string): Promise<void>;
  };
  readonly limits: Readonly<Record<"restoresMax" | "restoreParallel" | "operationsMax" | "lockWaitMs", number>>;
  /** Aborted when changes that have not reached the journal must stop. */
  readonly aborting: AbortSignal;
  readonly submit: Submit;
  /** Takes a lease on a tree. */
  claim(job: Job, tree: FilePath | "", signal: AbortSignal): Promise<TreeLease>;
  /** Throws PERMISSION_DENIED unless the present policies allow this to the caller that started the job. */
  demand(job: Job, action: "read" | "write" | "delete" | "restore", path: FilePath): void;
  warn(what: string, id: string, error: unknown): void;
}
