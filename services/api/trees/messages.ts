import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/tree_service_pb.js";
import { errorOf } from "../../jobs/stored-error.js";
import type { TreeJobView } from "../../trees/jobs/job.js";
import type { Rights } from "../grpc/rights.js";
import { shownStored } from "../grpc/shown.js";
import { toStatus } from "../grpc/status.js";

export const ACTIONS = {
  move: v1.TreeJobAction.MOVE,
  delete: v1.TreeJobAction.DELETE,
  copy: v1.TreeJobAction.COPY,
} as const;

export function toTreeJob(volume: string, { job, status }: TreeJobView, rights: Rights): v1.TreeJob {
  const { action, path, target: targetPath, merge, priority, labels, identity } = job.request;
  const { state, counting, entriesTotal, entriesDone, batchesDone, ownersNotKept = 0 } = status.progress;
  const requestId = job.requestId || job.id;
  return create(v1.TreeJobSchema, {
    jobId: job.id,
    request: { volume, path, action: ACTIONS[action], targetPath, merge, priority, labels, requestId },
    progress: {
      // No tree job ends so: it stops at the first entry that fails.
      state: v1.TreeJobState[state === "PARTIALLY_FAILED" ? "FAILED" : state],
      counting,
      entriesTotal: BigInt(entriesTotal),
      entriesDone: BigInt(entriesDone),
      batchesDone: BigInt(batchesDone),
      ownersNotKept: BigInt(ownersNotKept),
    },
    error: status.error && toStatus(shownStored(errorOf(status.error), rights)),
    createTime: timestampFromMs(job.createTimeMs),
    endTime: status.endTimeMs === undefined ? undefined : timestampFromMs(status.endTimeMs),
    incarnation: status.runner,
    traceId: job.traceId,
    identity,
    takeovers: status.takeovers,
  });
}
