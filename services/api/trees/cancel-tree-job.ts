import { hasEnded } from "../../jobs/job.js";
import { treesOf } from "../../trees/jobs/job.js";
import { followedBy } from "../recovery/messages.js";
import type { TreeHandler, TreeServiceDependencies } from "./dependencies.js";
import { toTreeJob } from "./messages.js";

export const cancelTreeJob =
  ({ mutations, jobs }: TreeServiceDependencies): TreeHandler<"cancelTreeJob"> =>
  async ({ jobId }, context) => {
    const view = await jobs.find(jobId, followedBy(context));
    context.audit?.concerns(treesOf(view.job.request));
    if (!hasEnded(view.status)) await jobs.cancel(view.job);
    return { job: toTreeJob(mutations.volumeName, view, context.rights) };
  };
