import { RestoreSchema } from "#gen/recovery_service_pb.js";
import { checkVolume } from "../grpc/fields.js";
import { jobPage } from "../grpc/job-page.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { followedBy, toRestore } from "./messages.js";

export const listRestores =
  ({ mutations, restores }: RecoveryDependencies): RecoveryHandler<"listRestores"> =>
  async (request, context) => {
    checkVolume(request.volume, mutations.volumeName);
    const { page, nextPageToken } = await jobPage(restores, request, followedBy(context), RestoreSchema, (view) =>
      toRestore(view, restores, context.rights),
    );
    return { restores: page, nextPageToken };
  };
