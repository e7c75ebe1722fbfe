import { hasEnded } from "../../jobs/job.js";
import type { CaptureDependencies, CaptureHandler } from "./dependencies.js";
import { captureFollowedBy, toCapture } from "./messages.js";

export const watchCapture = ({ mutations, jobs }: CaptureDependencies): CaptureHandler<"watchCapture"> =>
  async function* ({ captureId }, context) {
    const { rights, signal } = context;
    const view = await jobs.find(captureId, captureFollowedBy(context));
    const { job } = view;
    context.audit?.concerns([job.request.path]);
    yield { capture: toCapture(mutations.volumeName, view, rights) };
    if (hasEnded(view.status)) return;
    for await (const { status } of jobs.watch(job, view.status.entry + 1, signal))
      yield { capture: toCapture(mutations.volumeName, { job, status }, rights) };
  };
