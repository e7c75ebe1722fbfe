import { treesOf } from "../../trees/jobs/job.js";
import { followedBy } from "../recovery/messages.js";
import type { TreeHandler, TreeServiceDependencies } from "./dependencies.js";
import { toTreeJob } from "./messages.js";

export const getTreeJob =
  ({ mutations, jobs }: TreeServiceDependencies): TreeHandler<"getTreeJob"> =>
  async ({ jobId }, context) => {
    const view = await jobs.find(jobId, followedBy(context));
    context.audit?.concerns(treesOf(view.job.request));
    return { job: toTreeJob(mutations.volumeName, view, context.rights) };
  };
