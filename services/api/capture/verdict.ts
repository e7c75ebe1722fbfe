import { Protection, type TreeCoverage } from "#gen/capture_service_pb.js";
import type { StatusEntry } from "../../capture/fold.js";
import type { StatusCounts } from "../../capture/status.js";
import { isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";

/**
 * The threshold between two verdicts for a tree that is captured (recorded in the history) on a schedule. If less than
 * this fraction of its entries were changed or deleted, the tree is PENDING its next capture. Otherwise it is
 * INCOMPLETE. The value equals the default of the setting `alarmPercent`.
 */
const LOST_SHARE = 1 / 5;

/**
 * Decides whether GetStatus reports a tree as safe. `add` is called for each live entry that differs from the history.
 */
export class SafetyVerdict {
  private hasFiles = false;
  private hasUnscheduled = false;

  constructor(
    private readonly tree: string,
    /** The capture schedules that cover the tree, and their problems. Undefined if they could not be read. */
    private readonly coverage: readonly TreeCoverage[] | undefined,
  ) {}

  add({ path, type, state }: StatusEntry): void {
    // Ignore a directory that the history does not know. A write creates missing parent directories without recording
    // them, so such directories occur even in a tree whose files are all in the history.
    if (type === "directory" && state === "new") return;
    this.hasFiles = true;
    this.hasUnscheduled ||= !this.coverage?.some((each) => each.schedule && isWithin(path, each.path));
  }

  /** Computes the verdict fields of the GetStatus summary. */
  of(counts: StatusCounts, isGone: boolean, snapshots: readonly Snapshot[]) {
    const { tree, coverage } = this;
    const protection = isGone ? Protection.GONE : this.protectionOf(counts);
    const alarmOpen = snapshots.some(
      ({ path, role }) => role?.is === "good state" && (isWithin(path, tree) || isWithin(tree, path)),
    );
    const isStored = protection === Protection.COMPLETE || protection === Protection.FILES;
    const isCovered = coverage?.every(({ problem }) => problem === "") ?? false;
    return { protection, alarmOpen, safe: isStored && isCovered && !alarmOpen };
  }

  private protectionOf({ examined, new: added, changed, deleted, failed }: StatusCounts): Protection {
    if (failed > 0 || this.hasUnscheduled) return Protection.INCOMPLETE;
    if (added + changed + deleted === 0) return Protection.COMPLETE;
    if (!this.hasFiles) return Protection.FILES;
    return changed + deleted < LOST_SHARE * (examined + deleted) ? Protection.PENDING : Protection.INCOMPLETE;
  }
}
