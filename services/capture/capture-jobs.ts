import { Shares } from "../access/shares.js";
import { Jobs } from "../jobs/jobs.js";
import type { CaptureJobDependencies } from "./dependencies.js";
import type { CaptureEntry, CaptureRequest, CaptureView } from "./job.js";
import { CaptureRunner } from "./runner.js";

/** The jobs that capture trees, for callers and for schedules. */
export class CaptureJobs extends Jobs<CaptureRequest, CaptureEntry> {
  constructor(private readonly dependencies: CaptureJobDependencies) {
    super(dependencies, new Shares("captures", dependencies.limits));
  }

  protected newRunner(view: CaptureView): CaptureRunner {
    return new CaptureRunner(this.dependencies, view, this.draining.signal);
  }
}
