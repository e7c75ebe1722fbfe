import { status as Code } from "@grpc/grpc-js";
import type { RestoreProgress } from "./gen/safefile/v1/recovery_service_pb.js";
import { SafefileError } from "./safefile-error.js";

/**
 * Builds the JOB_INCOMPLETE error of a restore, undo or import from its last progress message. Undefined if the job did
 * all its work.
 */
export function restoreError(restoreId: string, last: RestoreProgress): SafefileError | undefined {
  if (last.complete) return undefined;
  if (last.incompleteError) return SafefileError.fromStatus(last.incompleteError);
  const message = `The job has not ended. \`safefile jobs ${restoreId}\` shows what it has done.`;
  return new SafefileError(Code.INTERNAL, message, { metadata: { job_id: restoreId } });
}
