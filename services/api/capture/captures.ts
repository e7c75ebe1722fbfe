import { CaptureSchema } from "#gen/capture_service_pb.js";
import { hasEnded } from "../../jobs/job.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { checkVolume } from "../grpc/fields.js";
import type { Services } from "../grpc/services.js";
import { jobPage } from "../jobs.js";
import { captureFollowedBy, toCapture, toListedCapture } from "./messages.js";

/**
 * The RPCs that get, list, watch and cancel capture jobs. A capture records the current files of a tree in the history.
 */
export function captureHandlers({ volumeName, captureJobs }: ApiDependencies): Services["capture"] {
  const find = async (captureId: string, context: CallContext) => {
    const view = await captureJobs.find(captureId, captureFollowedBy(context));
    context.audit?.concerns([view.job.request.path]);
    return view;
  };
  return {
    async getCapture({ captureId }, context) {
      return { capture: toCapture(volumeName, await find(captureId, context), context.rights) };
    },

    async listCaptures(request, context) {
      checkVolume(request.volume, volumeName);
      const mayFollow = captureFollowedBy(context);
      const { page, nextPageToken } = await jobPage(captureJobs, request, mayFollow, CaptureSchema, (view) =>
        toListedCapture(volumeName, view, context.rights),
      );
      return { captures: page, nextPageToken };
    },

    async *watchCapture({ captureId }, context) {
      const { rights, signal } = context;
      const view = await find(captureId, context);
      const { job } = view;
      yield { capture: toCapture(volumeName, view, rights) };
      if (hasEnded(view.status)) return;
      for await (const { status } of captureJobs.watch(job, view.status.entry + 1, signal))
        yield { capture: toCapture(volumeName, { job, status }, rights) };
    },

    async cancelCapture({ captureId }, context) {
      const { rights } = context;
      const view = await find(captureId, context);
      if (view.job.request.isScheduled)
        rights.admitNeeds([{ action: "administer", path: "", field: "volume", extent: "path" }], {});
      if (hasEnded(view.status)) context.audit?.changesNothing();
      else await captureJobs.cancel(view.job);
      return { capture: toCapture(volumeName, view, rights) };
    },
  };
}
