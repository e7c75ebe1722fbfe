import { TreeJobSchema } from "#gen/tree_service_pb.js";
import { hasEnded } from "../../jobs/job.js";
import { treesOfJob } from "../../trees/jobs/job.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { checkVolume } from "../grpc/fields.js";
import type { Services } from "../grpc/services.js";
import { followedBy, jobPage } from "../jobs.js";
import { toTreeJob } from "./messages.js";

/** The RPCs about tree jobs that have been started. */
export function treeJobHandlers({ volumeName, treeJobs }: ApiDependencies): Services["trees"] {
  const find = async (jobId: string, context: CallContext) => {
    const view = await treeJobs.find(jobId, followedBy(context));
    context.audit?.concerns(treesOfJob(view.job.request));
    return view;
  };
  return {
    async getTreeJob({ jobId }, context) {
      return { job: toTreeJob(volumeName, await find(jobId, context), context.rights) };
    },

    async listTreeJobs(request, context) {
      checkVolume(request.volume, volumeName);
      const { page, nextPageToken } = await jobPage(treeJobs, request, followedBy(context), TreeJobSchema, (view) =>
        toTreeJob(volumeName, view, context.rights),
      );
      return { jobs: page, nextPageToken };
    },

    async *watchTreeJob({ jobId }, context) {
      const { rights, signal } = context;
      const view = await find(jobId, context);
      const { job } = view;
      yield { job: toTreeJob(volumeName, view, rights) };
      if (hasEnded(view.status)) return;
      // Before each batch of changes, the job logs an entry with `pending` set. Skip those entries, because they have
      // the same progress as the entry before.
      for await (const { status } of treeJobs.watch(job, view.status.entry + 1, signal))
        if (!status.pending) yield { job: toTreeJob(volumeName, { job, status }, rights) };
    },

    async cancelTreeJob({ jobId }, context) {
      const view = await find(jobId, context);
      if (hasEnded(view.status)) context.audit?.changesNothing();
      else await treeJobs.cancel(view.job);
      return { job: toTreeJob(volumeName, view, context.rights) };
    },
  };
}
