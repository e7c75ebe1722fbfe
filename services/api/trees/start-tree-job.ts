import { type StartTreeJobRequest, TreeJobAction } from "#gen/tree_service_pb.js";
import { isBelow } from "../../model/paths/path.js";
import type { TreeWork } from "../../trees/jobs/job.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkTarget } from "../file-ops/move-file.js";
import {
  canonicalPath,
  checkLabels,
  checkPriority,
  checkRequestId,
  checkVolume,
  readFencingLocks,
  readLockId,
  readUmask,
  refuse,
} from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toTreeJob } from "./messages.js";

export const startTreeJob =
  ({ mutations, treeJobs }: ApiDependencies): Handler<"startTreeJob"> =>
  async (sent, { caller, traceId, rights, audit, facts }) => {
    checkVolume(sent.volume, mutations.volumeName);
    const requestId = checkRequestId(sent.requestId, "request_id");
    const asked = {
      ...readWork(sent),
      priority: checkPriority(sent.priority, "priority"),
      labels: checkLabels(sent.labels, "labels"),
    };
    const lockId = readLockId(sent.lockId, "lock_id");
    const fencingLocks = readFencingLocks(sent.fencingLockIds, "fencing_lock_ids");
    const releasableLocks = readFencingLocks(sent.releasableLockIds, "releasable_lock_ids");
    const request = {
      ...asked,
      identity: caller.identity,
      lockId,
      fencingLocks,
      releasableLocks,
      umask: readUmask(sent.umask, "umask"),
    };
    mutations.enter();
    const view = await treeJobs.start(
      { request, asked, requestId, traceId, groups: caller.groups },
      rights.permit(caller),
      () => mutations.assertLocksOfJob({ lockId, fencingLocks, releasableLocks }, { caller, facts }),
    );
    audit?.starts(view);
    return { job: toTreeJob(mutations.volumeName, view, rights) };
  };

function readWork({ action, merge, targetPath, ...sent }: StartTreeJobRequest): TreeWork {
  const path = canonicalPath(sent.path);
  if (action === TreeJobAction.DELETE) {
    if (targetPath !== "" || merge) refuse(merge ? "merge" : "target_path", "is not allowed with DELETE");
    return { action: "delete", path };
  }
  if (action !== TreeJobAction.MOVE && action !== TreeJobAction.COPY) refuse("action", "must be MOVE, DELETE or COPY");
  const target = checkTarget(path, targetPath);
  if (isBelow(path, target)) refuse("target_path", "must not lie above the source");
  return { action: action === TreeJobAction.MOVE ? "move" : "copy", path, target, merge };
}
