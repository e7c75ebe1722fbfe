/** Recognizes the deletion of a directory through the service, which may consist of many operations of one job. */
import { decodeTime } from "ulid";
import { isJobId } from "../jobs/job-store.js";
import type { FilePath } from "../model/paths/path.js";
import type { OperationRecord } from "../model/record.js";
import { ignoreUnknown } from "../past/past-tree.js";
import { type Revisions, revisionsOf } from "../read/query/revisions.js";
import { isOutside } from "../read/query/timeline.js";
import { restoreIdIn } from "./job.js";

/** The id of the restore, undo or tree job to which an operation belongs. */
export const jobOf = ({ labels, requestId }: OperationRecord): string | undefined =>
  [restoreIdIn(requestId), labels["tree-job"]].find((id) => isJobId(id ?? ""));

/**
 * If the service was about to delete the directory `path` at `timeMs`, and has not made it again, returns when that
 * deletion ended. It has stored each file that it met, so it knows the directory better than the last capture does.
 */
export async function ownDeletionMs(
  revisions: Pick<Revisions, "head">,
  path: string,
  timeMs: number,
): Promise<number | undefined> {
  const head = path === "" ? undefined : await revisions.head(path as FilePath).catch(ignoreUnknown);
  const last = head && revisionsOf(head.change.path, head).at(-1);
  if (last?.kind !== "REMOVE_DIRECTORY" || isOutside(last)) return undefined;
  const job = jobOf(last.record);
  const beginMs = job ? Math.min(decodeTime(job), last.timeMs) : last.timeMs;
  return beginMs - 1 <= timeMs && timeMs < last.timeMs ? last.timeMs : undefined;
}
