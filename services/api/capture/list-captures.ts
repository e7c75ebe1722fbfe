import { CaptureSchema } from "#gen/capture_service_pb.js";
import { checkVolume } from "../grpc/fields.js";
import { jobPage } from "../grpc/job-page.js";
import type { CaptureDependencies, CaptureHandler } from "./dependencies.js";
import { captureFollowedBy, toListed } from "./messages.js";

export const listCaptures =
  ({ mutations, jobs }: CaptureDependencies): CaptureHandler<"listCaptures"> =>
  async (request, context) => {
    checkVolume(request.volume, mutations.volumeName);
    const { page, nextPageToken } = await jobPage(jobs, request, captureFollowedBy(context), CaptureSchema, (view) =>
      toListed(mutations.volumeName, view, context.rights),
    );
    return { captures: page, nextPageToken };
  };
