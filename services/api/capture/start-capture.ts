import { admitNames } from "../../write/pipeline/new-names.js";
import type { ApiDependencies } from "../dependencies.js";
import { inServedRelease } from "../deployed/resolution.js";
import { canonicalDirectory, checkLabels, checkRequestId } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { admitLongLists } from "./long-lists.js";
import { toCapture } from "./messages.js";
import { readTree } from "./tree.js";

export const startCapture =
  (on: ApiDependencies): Handler<"startCapture"> =>
  async (sent, context) => {
    const { caller, traceId, rights, signal, audit } = context;
    const requestId = checkRequestId(sent.requestId, "request_id");
    const labels = checkLabels(sent.labels, "labels");
    const asked = { ...(await readTree(on, await inServedRelease(on, sent, context))), labels };
    const exclude = await on.schedules.withStored(asked.path, asked.exclude);
    const excludeWarnings = await on.excludeCheck.warningsOfText(asked.path, asked.exclude);
    on.mutations.enter();
    await admitLongLists(on, asked, signal);
    await admitNames(on.history, [asked.path], signal);
    // If the volume hung, the call has already been answered with an error, so the job must not start.
    signal.throwIfAborted();
    const request = { ...asked, exclude, excludeWarnings, identity: caller.identity };
    const view = await on.captureJobs.start(
      // Idempotency uses the path as sent, not the resolved release, so that a retry finds its job even after a deploy.
      { request, asked: { ...asked, path: canonicalDirectory(sent.path) }, requestId, traceId, groups: caller.groups },
      rights.permit(caller),
    );
    audit?.starts(view);
    return { capture: toCapture(on.mutations.volumeName, view, rights) };
  };
