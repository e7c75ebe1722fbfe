import { type Restore, type RestoreProgress, RestoreState } from "@safefile/client";
import type { Output } from "../output.js";

/** Whether the job has ended before it had gone through its plan. */
export const isStopped = ({ state }: RestoreProgress): boolean =>
  state === RestoreState.CANCELLED || state === RestoreState.FAILED;

/**
 * Says how the work that a job has left goes on. The user's own command may not do that: a relative time has moved on,
 * a deleted directory is back in part, and a plan is out of date. It does serve for a job that never had a plan.
 */
export function finishLines(output: Output, restore: Restore | undefined): string[] {
  const { restoreId, request, progress, finishable, finishingRestoreId } = restore ?? {};
  if (finishingRestoreId) return [`job ${finishingRestoreId} has taken up the rest`];
  if (!restoreId || !finishable || !progress || request?.dryRun) return [];
  if (isStopped(progress) && progress.filesTotal === 0n) return [];
  const cost =
    progress.filesLeft > 0n && request?.point.case === "planId"
      ? ", and may replace or delete what was left alone"
      : "";
  return [`${output.proposal`jobs finish ${restoreId}`} does the rest${cost}`];
}
