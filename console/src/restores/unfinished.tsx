import { type Restore, RestoreState } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { ActionProblem, Notice } from "../parts/status.js";
import { Sentence } from "../parts/text.js";
import { preview } from "./plan.js";
import { isThrough } from "./summary.js";

/** What a job has not done, in the words of the service, and a new preview of the same request to do that. */
export function Unfinished({ restore, rest }: { restore: Restore; rest: string }) {
  const { request, progress } = restore;
  const action = useAction(() => {
    const { $typeName: _, ...same } = request!;
    return preview({ ...same, requestId: "", unsavedPaths: [] }, rest);
  });
  if (!progress?.incompleteError) return null;
  // An import has no point, and the point of a job whose preview has expired is not known.
  const isRepeatable = request?.point.case !== undefined && request.point.case !== "planId";
  const hasRest = !isThrough(restore) || (progress.filesFailed > 0n && !request?.dryRun);
  return (
    <Notice tone={progress.state === RestoreState.FAILED ? "bad" : "warn"}>
      <p>
        <Sentence text={progress.incompleteError.message} />
      </p>
      {isRepeatable && hasRest && (
        <button type="button" aria-busy={action.isBusy} onClick={action.run}>
          {request.dryRun ? "Preview again" : "Finish…"}
        </button>
      )}
      <ActionProblem action={action} />
    </Notice>
  );
}
