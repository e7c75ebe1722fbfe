import { TreeJobSchema } from "#gen/tree_service_pb.js";
import { checkVolume } from "../grpc/fields.js";
import { jobPage } from "../grpc/job-page.js";
import { followedBy } from "../recovery/messages.js";
import type { TreeHandler, TreeServiceDependencies } from "./dependencies.js";
import { toTreeJob } from "./messages.js";

export const listTreeJobs =
  (on: TreeServiceDependencies): TreeHandler<"listTreeJobs"> =>
  async (request, context) => {
    const { volumeName } = on.mutations;
    checkVolume(request.volume, volumeName);
    const { page, nextPageToken } = await jobPage(on.jobs, request, followedBy(context), TreeJobSchema, (view) =>
      toTreeJob(volumeName, view, context.rights),
    );
    return { jobs: page, nextPageToken };
  };
