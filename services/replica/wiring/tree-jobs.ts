import type { Logger } from "pino";
import type { Config } from "../../config/config.js";
import { type JobAccess, jobRights } from "../../jobs/job-rights.js";
import { JobStore } from "../../jobs/job-store.js";
import { recording } from "../../monitoring/audit/changes.js";
import { TREE_JOBS } from "../../trees/jobs/job.js";
import { TreeJobs } from "../../trees/jobs/tree-jobs.js";
import type { Engine } from "./engine.js";

const METHOD = "TreeService/StartTreeJob";

/**
 * Builds the runner of tree jobs, which move, copy or delete a directory in batches. It adds access checks and audit
 * entries for their changes.
 */
export function buildTreeJobs(
  engine: Engine,
  limits: Config,
  options: JobAccess & { readonly aborting: AbortSignal; readonly log: Logger },
): TreeJobs {
  const { trail, aborting, log } = options;
  return new TreeJobs({
    ...engine,
    jobs: new JobStore(engine.volume, TREE_JOBS),
    submit: trail
      ? recording(trail, engine.submit, () => ({ method: METHOD, paths: [], readTrees: [] }))
      : engine.submit,
    rights: jobRights(options, () => ({ method: METHOD })),
    limits,
    aborting,
    warn: (what, job, error) => log.warn({ job, err: error }, what),
  });
}
