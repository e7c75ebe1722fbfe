import type { StartRestoreRequest, UndoSelector } from "#gen/recovery_service_pb.js";
import { isIdentity } from "../../access/names.js";
import { ANONYMOUS } from "../../access/policy-schema.js";
import type { FilePath } from "../../model/paths/path.js";
import { hasEnded } from "../../restore/job.js";
import type { Cause } from "../../restore/request.js";
import type { Restores } from "../../restore/restores.js";
import { RestoreStateError } from "../../restore/state-error.js";
import type { ApiDependencies } from "../dependencies.js";
import { resolve } from "../deployed/resolution.js";
import type { CallContext } from "../grpc/call.js";
import { checkLabels, refuse } from "../grpc/fields.js";
import { readTime } from "../grpc/point.js";
import { followedBy } from "../jobs.js";

export async function readCause(undo: UndoSelector, restores: Restores, context: CallContext): Promise<Cause> {
  const { restoreId, operationId, identity, labels, sinceTime, untilTime, lastOnly } = undo;
  const isFilter = identity !== "" || Object.keys(labels).length > 0;
  if ([restoreId, operationId, isFilter].filter(Boolean).length !== 1)
    refuse("undo", "needs restore_id, or operation_id, or one or both of identity and labels");
  if (isFilter) return readFilter(undo);
  for (const [field, value] of Object.entries({ since_time: sinceTime, until_time: untilTime, last_only: lastOnly }))
    if (value) refuse(`undo.${field}`, "is allowed only with identity or labels");
  if (operationId) {
    const record = await restores.recordOf(operationId);
    if (!record?.changes.some(({ path }) => context.rights.mayRead(path)))
      refuse("undo.operation_id", "names no operation that is kept");
    return { by: "operation", id: operationId };
  }
  const { job, status } = await restores.find(restoreId, followedBy(context));
  if (job.request.dryRun)
    throw new RestoreStateError(restoreId, "is a dry run", "give the id of the job that carried it out");
  if (!hasEnded(status)) throw new RestoreStateError(restoreId, "is still running", "cancel it or wait for its end");
  return { by: "restore", id: restoreId, identity: job.request.identity };
}

function readFilter({ identity, labels, sinceTime, untilTime, lastOnly }: UndoSelector): Cause {
  if (identity && identity !== ANONYMOUS && !isIdentity(identity))
    refuse("undo.identity", `must name a caller as the log does, such as token:worker or cn:alice, or be ${ANONYMOUS}`);
  // Without a beginning, the undo would delete every file that the caller has ever made.
  if (identity && !sinceTime) refuse("undo.since_time", "is needed with identity");
  const sinceMs = sinceTime && readTime(sinceTime, "undo.since_time");
  const untilMs = untilTime && readTime(untilTime, "undo.until_time");
  if (sinceMs !== undefined && untilMs !== undefined && untilMs <= sinceMs)
    refuse("undo.until_time", "must be after since_time");
  return {
    by: "labels",
    labels: checkLabels(labels, "undo.labels"),
    identity: identity === ANONYMOUS ? "" : identity || undefined,
    sinceMs,
    untilMs,
    isLastOnly: lastOnly,
  };
}

/** For the undo of a deployed path: the directory of its releases, in which its files lie. */
export async function releasesOf(on: ApiDependencies, sent: StartRestoreRequest, context: CallContext) {
  const found = sent.point.case === "undo" && sent.tree ? await resolve(on, sent.path, undefined, context) : undefined;
  if (!found?.current) return undefined;
  if (found.rest !== "")
    refuse(
      "path",
      `lies below ${found.link}, and a part of a release must not be served; undo in all of ${found.link}`,
    );
  const releases = `${found.link}.releases` as FilePath;
  context.rights.demandTree("read", releases);
  return releases;
}
