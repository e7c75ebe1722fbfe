import { Protection } from "#gen/capture_service_pb.js";
import type { StatusEntry } from "../../capture/fold.js";
import type { StatusCounts } from "../../capture/status.js";
import { treesAbove } from "../../model/paths/path.js";

/**
 * A tree with a schedule is PENDING its next capture while less than this fraction of its entries were changed or
 * deleted. Otherwise it is INCOMPLETE. The value equals the default of the setting `alarmPercent`.
 */
const LOST_SHARE = 1 / 5;

/** Finds how much of a tree its history has. `add` is called for each entry that differs from the history. */
export class Tally {
  private hasFiles = false;
  private hasUnscheduled = false;

  /** `scheduled` has the trees of all schedules, also of those that the caller may not see. */
  constructor(private readonly scheduled: ReadonlySet<string>) {}

  add({ path, type, state }: StatusEntry): void {
    // Ignore a directory that the history does not know. A write creates missing parent directories without recording
    // them, so such directories occur even in a tree whose files are all in the history.
    if (type === "directory" && state === "new") return;
    this.hasFiles = true;
    this.hasUnscheduled ||= ![path, ...treesAbove(path)].some((tree) => this.scheduled.has(tree));
  }

  protectionOf({ examined, new: added, changed, deleted, failed }: StatusCounts): Protection {
    if (failed > 0 || this.hasUnscheduled) return Protection.INCOMPLETE;
    if (added + changed + deleted === 0) return Protection.COMPLETE;
    if (!this.hasFiles) return Protection.FILES;
    return changed + deleted < LOST_SHARE * (examined + deleted) ? Protection.PENDING : Protection.INCOMPLETE;
  }
}
