import { incompleteOf } from "../jobs/job.js";
import { ignoreDamagedJob } from "../jobs/job-files.js";
import type { DeletionPart } from "../past/last-deletion.js";
import { hasChanges, RESTORES, type RestoreJob, type RestoreView } from "./job.js";
import { kindOf } from "./kinds.js";
import type { RestoreStore } from "./restore-store.js";

/** The work that an ended job has left, and that another job can take up. */
export interface Remainder {
  /** The job whose request names the point: this one, or the dry run that it has applied. */
  readonly origin: RestoreJob;
  /** The part of a deleted directory to add. Without it, the same request is planned anew. */
  readonly part?: DeletionPart;
  /** The parts that are left after that. */
  readonly missingParts: readonly DeletionPart[] | undefined;
}

/** Undefined if the job is running or complete, or if no second job could get further. */
export async function remainderOf(jobs: RestoreStore, view: RestoreView): Promise<Remainder | undefined> {
  const { job, status } = view;
  const { request } = job;
  const { cause } = incompleteOf(RESTORES, view) ?? {};
  const isStopped = cause === "cancelled" || cause === "failed";
  // The archive of an import is not kept, and a dry run that has listed its plan goes on by that plan.
  if (!cause || request.archive || (request.dryRun && !isStopped)) return undefined;
  const origin = request.planId ? await jobs.find(request.planId).catch(ignoreDamagedJob) : job;
  if (!origin) return undefined;
  const { filesFailed, filesLeft, missingParts = request.missingParts } = status.progress;
  const again = { origin, missingParts };
  if (isStopped) return again;
  // A new plan has the paths that changed after the dry run. An undo would leave them alone again.
  const isStale =
    origin !== job && kindOf(request).planner === "point" && filesLeft > (await jobs.status(origin)).progress.filesLeft;
  const mayRepeat = filesFailed > 0 || isStale;
  const [part, ...later] = missingParts ?? [];
  // A file that always fails must not keep the other parts away.
  if (part && !(mayRepeat && hasChanges(status))) return { origin, part, missingParts: later };
  return mayRepeat ? again : undefined;
}
