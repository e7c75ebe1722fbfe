import type { Restore } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { visible } from "../parts/format.js";
import { ActionProblem, Notice } from "../parts/status.js";
import { preview } from "./plan.js";

/** On the preview of an undo in one directory: says what stays, and offers the undo of all. */
export function UndoLimit({ restore: { request } }: { restore: Restore }) {
  const all = useAction(() => preview({ point: request?.point, keepTimes: request?.keepTimes }));
  if (request?.point.case !== "undo" || !request.dryRun || !request.path) return null;
  return (
    <>
      <Notice tone="info">
        Changes outside {visible(request.path)} stay, except for the other end of a move.{" "}
        <button type="button" aria-busy={all.isBusy} onClick={all.run}>
          Preview for the whole volume
        </button>
      </Notice>
      <ActionProblem action={all} />
    </>
  );
}
