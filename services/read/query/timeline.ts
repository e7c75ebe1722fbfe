import type { RevisionInfo } from "../../model/file-info.js";
import { partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { RevisionPeriod } from "../../storage/journal/packed.js";
import { journalDirectory } from "../../storage/journal/position.js";
import { DIFFERENCE_MS_MAX } from "../../storage/protocol/clock.js";
import type { Head } from "../../storage/protocol/heads.js";
import { isSameWrite } from "../../volume/unchanged.js";
import type { Volume } from "../../volume/volume.js";
import { RevisionLostError } from "./lost.js";
import type { PointCaptures } from "./point-captures.js";
import { RevisionRemovedError } from "./removed.js";
import type { Revisions } from "./revisions.js";

/** A point in the past to which a restore goes back. */
export interface Point {
  readonly timeMs: number;
  /**
   * When the restore was requested. A revision that is dated well after this time must have been written by a host with
   * a wrong clock. This file calls such a date *impossible*.
   */
  readonly askedMs: number;
  /** When given, the paths that this operation changed go back to exactly what it left. */
  readonly operation?: OperationRecord | undefined;
  /** When given, each path has the revision that this snapshot holds, and times are ignored. */
  readonly snapshot?: Snapshot | undefined;
  /**
   * The last complete captures before the point. A capture is a scan that records other programs' changes in the
   * history. In a captured tree, such a change counts only from when it was recorded. Not used with `snapshot`.
   */
  readonly captures?: PointCaptures | undefined;
  /**
   * Whether `timeMs` is the time at which a lost history was rebuilt from the mirror, its second copy. The point then
   * means the state that the mirror had, even if the live files already differed from it.
   */
  readonly isRebuild?: boolean;
  /** If the point is the moment before the service deleted the tree: when that deletion ended. */
  readonly deletedMs?: number;
}

/** What a path held at a point. */
export interface RevisionAtPoint {
  /** The newest change of the path at present. */
  readonly head?: Head | undefined;
  /** The newest revision at that point; undefined when the path had none yet. */
  readonly revision: RevisionInfo | undefined;
  /** The revision after that one. */
  readonly next: RevisionInfo | undefined;
  /** The newest revision that cannot be placed before or after the point, because its date is impossible. */
  readonly undated: RevisionInfo | undefined;
}

/**
 * The earliest possible date of a revision, since Safefile did not exist before. An earlier date comes from a host
 * whose clock was reset.
 */
export const FIRST_MS = Date.UTC(2025, 0, 1);

/**
 * Finds what paths held at a point in time. Revision numbers define the order. Dates are less reliable, since they come
 * from the clocks of many hosts. Two rules handle wrong dates:
 *
 * - A revision counts as made no later than its successor.
 * - A revision with an impossible date counts as made at the same time as its successor.
 */
export class Timeline {
  constructor(
    private readonly revisions: Pick<Revisions, "head" | "back" | "gapBefore" | "numberIn">,
    /**
     * Used to estimate the time of a revision with an impossible date, from the timestamps of the live file or the
     * journal.
     */
    private readonly volume?: Pick<Volume, "control" | "list" | "peek" | "stat">,
  ) {}

  /**
   * Finds what `path` held at `point`. Throws RevisionRemovedError if retention has removed that revision, since an
   * older one would be wrong. Throws RevisionLostError if the revision may be a lost one.
   */
  async at(path: FilePath, point: Point): Promise<RevisionAtPoint> {
    const foundMs = (await point.captures?.of(path))?.foundMs;
    try {
      return await this.foundBy(path, point, foundMs);
    } catch (error) {
      // Suppose that capture A ended before the point, and capture B was still running at the point. The attempt above
      // looked for the revision as of A, but retention has removed it. Retention may have kept what B had recorded by
      // the point, so try again, and accept everything that was recorded until then.
      if (!(error instanceof RevisionRemovedError) || (foundMs ?? point.timeMs) >= point.timeMs) throw error;
      return await this.foundBy(path, point, point.timeMs);
    }
  }

  private async foundBy(path: FilePath, point: Point, foundMs: number | undefined): Promise<RevisionAtPoint> {
    const head = await this.revisions.head(path);
    const named = point.snapshot
      ? await this.revisions.numberIn(point.snapshot, path)
      : point.operation && changeOf(point.operation, path)?.revision;
    let next: RevisionInfo | undefined;
    let undated: RevisionInfo | undefined;
    const refuseRemoved = async (older: number): Promise<void> => {
      // Throw if the wanted revision has been removed. It would lie in the gap (range of removed revisions) that
      // contains `older + 1`, which `gapBefore(older + 2)` returns. The gap before `next` may be a different one,
      // because the walk can skip revisions.
      const gap = next && next.revision > older + 1 && (await this.revisions.gapBefore(path, older + 2));
      if (gap && (named === undefined ? gap.fromMs <= point.timeMs : gap.first <= named))
        throw new RevisionRemovedError(path, gap);
    };
    const isLater = (period: RevisionPeriod): boolean =>
      period.earliestMs > point.timeMs && hasPossibleDates(period, point.askedMs);
    for await (const revision of this.revisions.back(path, head, named ?? isLater)) {
      await refuseRemoved(revision.revision);
      if (revision.kind === "LOST") {
        // This revision's record is lost, so only the earliest time at which it could have been made is known. If that
        // is not after the point, it may be the wanted revision. Throw, because returning an older one would be a
        // guess.
        const first = (changeOf(revision.record, path)?.baseRevision ?? 0) + 1;
        const mayBeMade = named === undefined ? revision.timeMs <= point.timeMs : first <= named;
        if (mayBeMade) throw new RevisionLostError(path, revision.revision, next);
        next = revision;
        continue;
      }
      const datedMs = isPossible(revision, point.askedMs) ? revision.timeMs : await this.publishedMs(revision, head);
      // If there is still no usable date, assume the latest time at which the revision can have been made. That is when
      // its journal was last written.
      const madeMs = datedMs ?? Math.min(point.askedMs, await this.journaledMs(revision));
      const isMade =
        named === undefined ? madeMs <= point.timeMs && isFound(revision, foundMs, point) : revision.revision <= named;
      // The revision with that number is from another operation: the path's history was removed, and numbering
      // restarted for a new file. Search by time instead.
      if (isMade && point.operation && named && revision.record.operation !== point.operation.operation)
        return await this.at(path, { ...point, operation: undefined });
      if (isMade) return { head, revision, next, undated };
      if (datedMs === undefined && named === undefined) undated ??= revision;
      next = revision;
    }
    await refuseRemoved(0);
    return { head, revision: undefined, next, undated };
  }

  /**
   * The time at which `record` committed. If a later revision of one of its paths has an earlier date, the clock of the
   * record's host was ahead, and that earlier date is returned.
   */
  async timeOf(record: OperationRecord, nowMs: number): Promise<number> {
    let timeMs = record.timeMs > nowMs + DIFFERENCE_MS_MAX ? nowMs : record.timeMs;
    for (const { path, revision: made } of record.changes) {
      const changesNothing = ({ first, earliestMs }: RevisionPeriod): boolean => first > made && earliestMs >= timeMs;
      for await (const revision of this.revisions.back(path, await this.revisions.head(path), changesNothing)) {
        if (revision.revision <= made) break;
        if (revision.kind !== "LOST" && isPossible(revision, nowMs)) timeMs = Math.min(timeMs, revision.timeMs);
        if (revision.revision === made + 1) break;
      }
    }
    return timeMs;
  }

  /**
   * Estimates when a revision was made from the ctime of the live file, which programs cannot set. Undefined unless the
   * live file still is that revision.
   */
  private async publishedMs({ revision }: RevisionInfo, head: Head | undefined): Promise<number | undefined> {
    if (!head?.change.content || head.change.revision !== revision) return undefined;
    const stats = await this.volume?.peek(head.change.path).catch(() => undefined);
    const madeMs = stats && isSameWrite(head.change, stats) ? Number(stats.ctimeNs / 1_000_000n) : 0;
    return madeMs >= FIRST_MS ? madeMs : undefined;
  }

  /** When the journal that holds the revision was last written. The revision was made no later than that. */
  private async journaledMs({ record }: RevisionInfo): Promise<number> {
    const { volume } = this;
    if (!volume) return Number.POSITIVE_INFINITY;
    const directory = journalDirectory(partsOf(record.operation).incarnation);
    const newest = (await volume.list(volume.control(directory)))?.sort().at(-1);
    const stats = newest && (await volume.stat(volume.control(`${directory}/${newest}`)));
    const writtenMs = stats ? Number(stats.mtimeNs / 1_000_000n) : 0;
    return writtenMs >= FIRST_MS ? writtenMs : Number.POSITIVE_INFINITY;
  }
}

/** Whether another program has made the change. */
export const isOutside = ({ kind, isCaptured = false }: RevisionInfo): boolean =>
  isCaptured || kind.startsWith("EXTERNAL");

/**
 * Whether the revision was recorded early enough to count at the point. This restricts only changes by other programs:
 * in a captured tree, they must have been recorded by `capturedMs`. The file's own timestamps cannot be used instead,
 * because a file keeps its old ones when it arrives through a rename of its directory.
 */
export function isFound(info: RevisionInfo, capturedMs: number | undefined, point: Point): boolean {
  const { askedMs, isRebuild } = point;
  const foundMs = capturedMs ?? (isRebuild && info.revision > 1 ? point.timeMs : undefined);
  const { timeMs } = info.record;
  return foundMs === undefined || !isOutside(info) || timeMs <= foundMs || timeMs > askedMs + DIFFERENCE_MS_MAX;
}

const hasPossibleDates = ({ earliestMs, latestMs }: RevisionPeriod, nowMs: number): boolean =>
  earliestMs >= FIRST_MS && latestMs <= nowMs + DIFFERENCE_MS_MAX;

/** Whether a date can be right. A file that another program wrote may be older than Safefile. */
export const isPossible = ({ timeMs, kind, isCaptured }: RevisionInfo, nowMs: number): boolean =>
  timeMs <= nowMs + DIFFERENCE_MS_MAX && (timeMs >= FIRST_MS || kind === "EXTERNAL" || isCaptured === true);
