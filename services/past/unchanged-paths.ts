import { untouchedFile } from "../read/query/files.js";
import type { Point } from "../read/query/timeline.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import type { Stat, Volume } from "../volume/volume.js";
import type { Node } from "./directory-merge.js";
import { NOTHING, type PastPath } from "./held.js";
import { untouchedAmong } from "./live-stats.js";

/**
 * The fast path of a restore in place: finds the paths that are unchanged since `point`, without reading a record or a
 * baton. `heads` has the head entries that are valid at `point`, for paths that a complete capture covers.
 *
 * A capture has compared the file with its revision, and stored its ctime in the entry. Any later change of bytes,
 * mode, owner, extended attributes, times or hard links updates the ctime, and no program can set it back. So a file
 * with the same inode and ctime still equals the revision, and `lstat` supplies the mode that the entry lacks.
 *
 * Directories, symbolic links and hard links are excluded, because only their records describe them fully.
 */
export async function unchangedAmong(
  volume: Volume,
  point: Point,
  heads: ReadonlyMap<Node, HeadEntry>,
): Promise<Map<Node, PastPath>> {
  const answers = new Map<Node, PastPath>();
  for (const [node, stat] of await untouchedAmong(volume, heads)) {
    const head = heads.get(node)!;
    if (stat && isPlainFile(head, stat) && hasTimeOf(point, head)) answers.set(node, fileAnswer(head, stat));
    // Only for a snapshot. For a time, a later revision may have been lost, which only the baton would show (I18).
    if (!stat && point.snapshot)
      answers.set(node, { path: head.path, held: NOTHING, live: undefined, isCaptured: true });
  }
  return answers;
}

const isPlainFile = ({ type, isLinked, isUnsteady }: HeadEntry, { links }: Stat): boolean =>
  type === "file" && links === 1 && !isLinked && !isUnsteady;

/**
 * Whether the entry's mtime was also that at the point. Without the feature `exact-trees`, a capture updates the mtime
 * in the entry without making a revision.
 */
const hasTimeOf = ({ snapshot, timeMs }: Point, { ctimeNs }: HeadEntry): boolean =>
  snapshot?.hasAllNames === true || Number(ctimeNs / 1_000_000n) < timeMs;

function fileAnswer(head: HeadEntry, stat: Stat): PastPath {
  const { path, revision, firstTimeMs: timeMs, sizeBytes, mtimeNs, operation, sha256 } = head;
  const { mode } = stat;
  const source = { type: "file" as const, path, revision, timeMs, sizeBytes, mode, mtimeNs, operation, sha256 };
  return { path, held: { is: "content", source }, live: untouchedFile(head, stat), isCaptured: true };
}
