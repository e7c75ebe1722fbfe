import { status as Code } from "@grpc/grpc-js";
import { type RestoreProgress, RestoreState } from "./gen/safefile/v1/recovery_service_pb.js";
import { SafefileError } from "./safefile-error.js";

/**
 * Builds the JOB_INCOMPLETE error of a restore, undo or import from its last progress message. Undefined if the job did
 * all its work.
 */
export function restoreError(restoreId: string, last: RestoreProgress): SafefileError | undefined {
  if (last.complete) return undefined;
  if (last.incompleteError) return SafefileError.fromStatus(last.incompleteError);
  const cause = causeByCounts(last);
  if (cause === undefined) return undefined;
  const message = `The job is not complete (${cause}). \`safefile jobs ${restoreId}\` shows what it has done.`;
  const metadata = { job_id: restoreId, cause };
  return new SafefileError(Code.FAILED_PRECONDITION, message, { reason: "JOB_INCOMPLETE", metadata });
}

/** Derives from the counters why a job is incomplete, because a replica up to version 0.4.0 does not report that. */
function causeByCounts({ state, filesFailed, filesLeft, hardLinksNotKept, filesTotal }: RestoreProgress) {
  if (state === RestoreState.CANCELLED) return "cancelled";
  if (state !== RestoreState.SUCCEEDED && state !== RestoreState.PARTIALLY_FAILED) return "failed";
  if (filesFailed > 0n) return "paths_failed";
  if (filesLeft > 0n) return "paths_left";
  if (hardLinksNotKept > 0n) return "hard_links_not_kept";
  return filesTotal === 0n ? "nothing_selected" : undefined;
}
