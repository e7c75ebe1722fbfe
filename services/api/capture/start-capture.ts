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
    // If the volume hung during the steps above, the caller has already received an error. Do not start the job then.
    signal.throwIfAborted();
    const request = { ...asked, exclude, excludeWarnings, identity: caller.identity };
    const view = await on.captureJobs.start(
      // `asked` identifies a retry, so it has the path as the caller sent it. That path may be a symlink to the current
      // release, and after a deploy it would resolve to a different directory.
      { request, asked: { ...asked, path: canonicalDirectory(sent.path) }, requestId, traceId, groups: caller.groups },
      rights.permit(caller),
    );
    audit?.starts(view);
    return { capture: toCapture(on.mutations.volumeName, view, rights) };
  };
