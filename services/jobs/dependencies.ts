import type { Scheduler } from "../scheduler/scheduler.js";
import type { Incarnation } from "../storage/protocol/incarnation.js";
import type { Volume } from "../volume/volume.js";
import type { JobLogEntry, JobView } from "./job.js";
import type { JobRights } from "./job-rights.js";
import type { JobStore } from "./job-store.js";

/** What jobs of every kind work with. */
export interface JobsDependencies<Request, Entry extends JobLogEntry> {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly scheduler: Scheduler;
  readonly jobs: JobStore<Request, Entry>;
  readonly rights: JobRights;
  /** The clock that decides when the files of ended jobs are removed. */
  readonly time: { readonly nowMs: number };
  warn(what: string, id: string, error: unknown): void;
  /** Called in the replica in which a job has ended. */
  onEnded?(view: JobView<Request, Entry>): void;
}
