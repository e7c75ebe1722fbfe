import { type Restore, RestoreState } from "#gen/recovery_service_pb.js";
import { visible, words } from "../parts/format.js";
import { Badge, Time, type Tone } from "../parts/text.js";

const TONES: Partial<Record<RestoreState, Tone>> = {
  [RestoreState.RUNNING]: "info",
  [RestoreState.SUCCEEDED]: "good",
  [RestoreState.PARTIALLY_FAILED]: "warn",
  [RestoreState.FAILED]: "bad",
};

export const hasEnded = (state = RestoreState.PENDING): boolean => state > RestoreState.RUNNING;

/** Whether the job has gone through all its paths. */
const isThrough = ({ progress }: Restore): boolean =>
  progress?.state === RestoreState.SUCCEEDED || progress?.state === RestoreState.PARTIALLY_FAILED;

export function State({ restore }: { restore: Restore }) {
  const { request, progress, appliedRestoreId, finishingRestoreId } = restore;
  const state = progress?.state ?? RestoreState.PENDING;
  if (progress?.queued) return <Badge>Queued</Badge>;
  if (progress?.waitingForLock) return <Badge tone="warn">Waits for a lock</Badge>;
  if (appliedRestoreId) return <Badge>Applied</Badge>;
  if (finishingRestoreId) return <Badge>Continued by a later job</Badge>;
  if (isThrough(restore) && request?.dryRun)
    return progress?.filesFailed ? <Badge tone="warn">Previewed, with conflicts</Badge> : <Badge>Previewed</Badge>;
  if (isThrough(restore) && !progress?.filesFailed && !progress?.complete) return <Badge tone="warn">Incomplete</Badge>;
  return <Badge tone={TONES[state]}>{words(RestoreState[state])}</Badge>;
}

export function titleOf({ request }: Restore): string {
  const preview = request?.dryRun ? "Preview: " : "";
  if (request?.point.case === "undo" && request.point.value.operationId && !request.path)
    return `${preview}Undo of an operation`;
  if (request?.point.case === "undo" && request.point.value.restoreId && !request.path)
    return `${preview}Undo of a restore`;
  const target = request?.targetPath ? ` into ${visible(request.targetPath)}` : "";
  const verb = request?.point.case === "undo" ? "Undo in" : "Restore of";
  return `${preview}${verb} ${visible(request?.path ?? "") || "the whole volume"}${target}`;
}

/** The point that a restore goes back to. */
export function Point({ restore: { request } }: { restore: Restore }) {
  const point = request?.point;
  if (point?.case === "asOfTime") return <Time at={point.value} />;
  if (point?.case === "asOfOperation") return <>operation {point.value}</>;
  if (point?.case === "asOfSnapshot") return <>snapshot {point.value}</>;
  if (point?.case === "undo" && point.value.operationId) return <>before operation {point.value.operationId}</>;
  if (point?.case === "undo" && point.value.identity)
    return (
      <>
        before the changes of {visible(point.value.identity)} from <Time at={point.value.sinceTime} />
        {point.value.untilTime && (
          <>
            {" "}
            until <Time at={point.value.untilTime} />
          </>
        )}
      </>
    );
  if (point?.case === "undo") return <>before {point.value.restoreId ? "an earlier restore" : "certain changes"}</>;
  return <>the point of its preview</>;
}
