import { type Restore, RestoreState } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { linkTo } from "../data/route.js";
import { ActionProblem, Notice } from "../parts/status.js";
import { Sentence } from "../parts/text.js";
import { start } from "./plan.js";

/** What a job has not done, and the way to finish it. The service keeps both. */
export function Unfinished({ restore, onRefused }: { restore: Restore; onRefused(): void }) {
  const { restoreId, request, progress, finishable, finishingRestoreId, appliedRestoreId } = restore;
  const action = useAction(() =>
    start({ point: { case: "finishId", value: restoreId }, dryRun: true }).catch((error: unknown) => {
      // Another tab may have finished the job.
      onRefused();
      throw error;
    }),
  );
  if (!progress?.incompleteError || appliedRestoreId) return null;
  if (finishingRestoreId)
    return (
      <Notice tone="info">
        This job did only a part, and a later one has taken up the rest.{" "}
        <a href={linkTo("restores", { id: finishingRestoreId })}>See what that job did</a>.
      </Notice>
    );
  return (
    <Notice tone={progress.state === RestoreState.FAILED ? "bad" : "warn"}>
      <p>
        <Sentence text={progress.incompleteError.message} />
      </p>
      {finishable && (
        <>
          <button type="button" aria-busy={action.isBusy} onClick={action.run}>
            {request?.dryRun ? "Preview again" : "Finish…"}
          </button>
          <ActionProblem action={action} />
        </>
      )}
    </Notice>
  );
}
