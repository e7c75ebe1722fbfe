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
    await admitLongLists(on, asked);
    // If the volume hung during the steps above, the server has already answered this call with an error that says
    // "nothing was changed", and has aborted `signal`. The job must not start after that answer.
    signal.throwIfAborted();
    const request = { ...asked, exclude, excludeWarnings, identity: caller.identity };
    const view = await on.captureJobs.start(
      // A call that reuses a request id counts as a retry only if its `asked` is the same. So put the path in `asked`
      // as the caller sent it. The resolved path could differ between attempts, if a deploy switches a symlink in it.
      { request, asked: { ...asked, path: canonicalDirectory(sent.path) }, requestId, traceId, groups: caller.groups },
      rights.permit(caller),
    );
    audit?.starts(view);
    return { capture: toCapture(on.mutations.volumeName, view, rights) };
  };
