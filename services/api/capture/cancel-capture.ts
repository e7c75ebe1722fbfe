import { hasEnded } from "../../jobs/job.js";
import type { CaptureDependencies, CaptureHandler } from "./dependencies.js";
import { captureFollowedBy, toCapture } from "./messages.js";

export const cancelCapture =
  ({ mutations, jobs }: CaptureDependencies): CaptureHandler<"cancelCapture"> =>
  async ({ captureId }, context) => {
    const { rights, audit } = context;
    const view = await jobs.find(captureId, captureFollowedBy(context));
    const { path, isScheduled } = view.job.request;
    audit?.concerns([path]);
    if (isScheduled) rights.admitNeeds([{ action: "administer", path: "", field: "volume", extent: "path" }], {});
    if (!hasEnded(view.status)) await jobs.cancel(view.job);
    return { capture: toCapture(mutations.volumeName, view, rights) };
  };
