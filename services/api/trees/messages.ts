import { create } from "@bufbuild/protobuf";
import * as v1 from "#gen/tree_service_pb.js";
import { Warnings } from "../../model/warnings.js";
import { TREE_JOBS, type TreeJobView } from "../../trees/jobs/job.js";
import type { Rights } from "../grpc/rights.js";
import { isQueued, toCompletion, toJobFields } from "../jobs.js";

export const TREE_JOB_ACTIONS = {
  move: v1.TreeJobAction.MOVE,
  delete: v1.TreeJobAction.DELETE,
  copy: v1.TreeJobAction.COPY,
} as const;

export function toTreeJob(volume: string, { job, status }: TreeJobView, rights: Rights): v1.TreeJob {
  const { action, path, target: targetPath, merge, priority, labels } = job.request;
  const { state, counting, entriesTotal, entriesDone, batchesDone, ownersNotKept = 0 } = status.progress;
  const requestId = job.requestId || job.id;
  return create(v1.TreeJobSchema, {
    jobId: job.id,
    request: { volume, path, action: TREE_JOB_ACTIONS[action], targetPath, merge, priority, labels, requestId },
    progress: {
      // The state PARTIALLY_FAILED exists only for other kinds of job, since a tree job stops at its first failure. It
      // is mapped here just to satisfy the type checker.
      state: v1.TreeJobState[state === "PARTIALLY_FAILED" ? "FAILED" : state],
      counting,
      queued: isQueued(status),
      ...toCompletion(TREE_JOBS, { job, status }, rights),
      entriesTotal: BigInt(entriesTotal),
      entriesDone: BigInt(entriesDone),
      batchesDone: BigInt(batchesDone),
      ownersNotKept: BigInt(ownersNotKept),
      attributesNotKept: BigInt(status.progress.attributesNotKept ?? 0),
      // Warnings name entries of the source tree, so show them only to a caller that may read all of it.
      warnings: rights.mayReadAll(path) ? new Warnings(status.progress.warnings).sentences : [],
    },
    ...toJobFields({ job, status }, rights),
  });
}
