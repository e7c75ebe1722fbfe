/**
 * Helps to restore a directory to its state before another program deleted it. If a capture (a scan that records the
 * tree) ran in the middle of the deletion, the history shows two deletions, and undoing the last one brings back only
 * some files. But the earlier deletion could also have been deliberate. So this file only suggests earlier times, and
 * the caller chooses.
 */

/** If captures found no deletion for longer than this, the deletions before and after that pause count as unrelated. */
const QUIET_MS = 3_600_000;
const POINTS_MAX = 5;

/** The files that were deleted together: by one operation, or by all operations of one background job on a tree. */
export interface Deletion {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly files: number;
  /** Whether another program deleted the files. The times then say when the deletion was detected. */
  readonly isOutside: boolean;
}

/** The files that a restore to `timeMs` adds to those of the later parts of a deletion. */
export interface DeletionPart {
  readonly timeMs: number;
  readonly files: number;
}

/** The state of a tree that complete captures found from `timeMs` until `lastMs`. */
interface Capture {
  readonly path: string;
  readonly timeMs: number;
  readonly lastMs: number;
}

/**
 * Counts the files deleted before `pointMs`. A restore of `path` to that time would not bring them back, so this also
 * suggests earlier times at which they still existed. `deletions` are newest first, and `captures` oldest first.
 */
export function deletedBefore(
  path: string,
  pointMs: number,
  deletions: readonly Deletion[],
  captures: readonly Capture[],
): { files: number; parts: DeletionPart[] } {
  const captureAt = (ms: number) => captures.findLast(({ timeMs }) => timeMs <= ms);
  // A restore to just before a deletion through the service uses no capture (`ownDeletionMs`).
  const ownMs = deletions[0]?.isOutside === false ? deletions[0].firstMs - 1 : undefined;
  // Whether a restore to the time `ms` would lack the files of this deletion. A restore reflects other programs'
  // changes only as of the last capture before `ms`. So for a deletion by another program, compare with the time of
  // that capture.
  const isBefore = ({ lastMs, isOutside }: Deletion, ms: number) =>
    lastMs <= (isOutside && ms !== ownMs ? (captureAt(ms)?.timeMs ?? ms) : ms);
  const earlier = deletions.filter((each) => each.files > 0 && isBefore(each, pointMs));
  const pointsMs: number[] = [];
  for (const deletion of earlier) {
    const untilMs = pointsMs.at(-1) ?? pointMs;
    if (!deletion.isOutside || !isBefore(deletion, untilMs)) continue;
    const capture = captureAt(untilMs);
    if (capture && capture.path.length <= path.length && capture.lastMs - deletion.lastMs > QUIET_MS) break;
    pointsMs.push(deletion.lastMs - 1);
  }
  // When shortening the list, keep the oldest point: it precedes the whole deletion.
  pointsMs.splice(POINTS_MAX - 1, Math.max(0, pointsMs.length - POINTS_MAX));
  const lackingAt = (ms: number) => earlier.reduce((sum, each) => sum + (isBefore(each, ms) ? each.files : 0), 0);
  const parts = pointsMs.map((timeMs, at) => ({
    timeMs,
    files: lackingAt(pointsMs[at - 1] ?? pointMs) - lackingAt(timeMs),
  }));
  return { files: lackingAt(pointMs), parts };
}
