import type { JobRights } from "../jobs/job-rights.js";
import type { JobsDependencies } from "../jobs/jobs.js";
import type { Captures } from "./engine/captures.js";
import type { CaptureEntry, CaptureRequest, CaptureView } from "./job.js";

/** What capture jobs work with. */
export interface CaptureJobDependencies extends JobsDependencies<CaptureRequest, CaptureEntry> {
  readonly captures: Pick<Captures, "capture" | "differences" | "estimate">;
  readonly rights: JobRights;
  readonly limits: { readonly capturesMax: number };
  /** Called in the replica in which a job has ended. */
  onEnded(view: CaptureView): void;
}
