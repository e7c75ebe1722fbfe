import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { DeletionSummary } from "#gen/history_service_pb.js";
import { OverwritePolicy, type StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { moment, msOf } from "../parts/format.js";
import { ActionProblem, Notice } from "../parts/status.js";
import { preview } from "./plan.js";

/**
 * The earlier times that add the rest of a deleted directory, for the link of its restore. The service tells them only
 * while the directory is gone.
 */
export const restOf = (deletion: DeletionSummary | undefined): string => deletion?.earlierTimes.map(msOf).join() ?? "";

interface RestProps {
  readonly request: StartRestoreRequest;
  readonly rest: string;
  /** Whether the job has nothing more to do. */
  readonly isDue: boolean;
}

/** Leads from one part of a deleted directory to the next. */
export function Rest({ request: { path, targetPath, keepTimes }, rest, isDue }: RestProps) {
  const [next, ...later] = rest.split(",").filter((each) => /^\d{1,14}$/.test(each));
  const action = useAction(() => {
    const point = { case: "asOfTime", value: timestampFromMs(Number(next)) } as const;
    return preview({ path, targetPath, keepTimes, point, overwritePolicy: OverwritePolicy.NEVER }, later.join());
  });
  if (!next) return null;
  return (
    <Notice tone="warn">
      <p>
        This may be only a part of the directory: an earlier capture had already found files of it deleted. The next
        step adds what is missing from {moment(Number(next))}, and replaces nothing.
      </p>
      {isDue && (
        <button type="button" aria-busy={action.isBusy} onClick={action.run}>
          Add the rest…
        </button>
      )}
      <ActionProblem action={action} />
    </Notice>
  );
}
