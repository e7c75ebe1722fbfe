import { hasEnded } from "../../jobs/job.js";
import { treesOf } from "../../trees/jobs/job.js";
import { followedBy } from "../recovery/messages.js";
import type { TreeHandler, TreeServiceDependencies } from "./dependencies.js";
import { toTreeJob } from "./messages.js";

export const watchTreeJob = ({ mutations, jobs }: TreeServiceDependencies): TreeHandler<"watchTreeJob"> =>
  async function* ({ jobId }, context) {
    const { rights, signal } = context;
    const view = await jobs.find(jobId, followedBy(context));
    const { job } = view;
    context.audit?.concerns(treesOf(job.request));
    yield { job: toTreeJob(mutations.volumeName, view, rights) };
    if (hasEnded(view.status)) return;
    // An entry that announces a batch has nothing new for a caller.
    for await (const { status } of jobs.watch(job, view.status.entry + 1, signal))
      if (!status.pending) yield { job: toTreeJob(mutations.volumeName, { job, status }, rights) };
  };
