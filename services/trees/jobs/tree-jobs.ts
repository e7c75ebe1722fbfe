import { JobQueue } from "../../jobs/job-queue.js";
import { Jobs } from "../../jobs/jobs.js";
import type { TreeJobDependencies } from "./dependencies.js";
import type { TreeJobEntry, TreeJobRequest, TreeJobView } from "./job.js";
import { topOf } from "./remainder.js";
import { TreeJobRunner } from "./runner.js";

/** The jobs that move, delete and copy trees in batches. */
export class TreeJobs extends Jobs<TreeJobRequest, TreeJobEntry> {
  constructor(private readonly dependencies: TreeJobDependencies) {
    super(dependencies, new JobQueue("treeJobs", dependencies.limits));
  }

  protected newRunner(view: TreeJobView): TreeJobRunner {
    return new TreeJobRunner(this.dependencies, view, this.draining.signal);
  }

  protected override async admit(request: TreeJobRequest): Promise<void> {
    const { volume, clientLocks } = this.dependencies;
    const { lockId, path, identity, merge = false } = request;
    await clientLocks.assertLasts({ underLock: lockId, identity }, path);
    await topOf(volume, request, merge);
  }
}
