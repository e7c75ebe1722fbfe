/**
 * A capture that runs while another program deletes a directory splits that deletion. History cannot tell the earlier
 * part from files that were deleted on purpose, so the caller decides.
 */

/** Deletions that are separated by this long a time, in which captures found none, count as unrelated. */
const QUIET_MS = 3_600_000;
const POINTS_MAX = 5;

/** One operation, or all operations of a tree job. */
export interface Deletion {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly files: number;
  /** Another program made it, and its times say when it was found. */
  readonly isOutside: boolean;
}

/** The state of a tree that complete captures found from `timeMs` until `lastMs`. */
interface Capture {
  readonly path: string;
  readonly timeMs: number;
  readonly lastMs: number;
}

/**
 * Counts the files that were deleted before `pointMs`, which a restore of `path` to that time lacks, and suggests
 * earlier points that have them. `deletions` are newest first, and `captures` oldest first.
 */
export function deletedBefore(
  path: string,
  pointMs: number,
  deletions: readonly Deletion[],
  captures: readonly Capture[],
): { files: number; pointsMs: number[] } {
  const captureAt = (ms: number) => captures.findLast(({ timeMs }) => timeMs <= ms);
  // A point between two captures resolves to the earlier capture, which still has the files that the later found
  // deleted.
  const isBefore = ({ lastMs, isOutside }: Deletion, ms: number) =>
    lastMs <= (isOutside ? (captureAt(ms)?.timeMs ?? ms) : ms);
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
  return { files: earlier.reduce((sum, { files }) => sum + files, 0), pointsMs };
}
