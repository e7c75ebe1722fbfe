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
    // A deleted path takes the fast path only for a snapshot. For a time, the path may have had a later revision whose
    // record is lost. Only its baton (the ownership record, which names the last operation) would show that (I18).
    if (!stat && point.snapshot)
      answers.set(node, { path: head.path, held: NOTHING, live: undefined, isCaptured: true });
  }
  return answers;
}

const isPlainFile = ({ type, isLinked, isUnsteady }: HeadEntry, { links }: Stat): boolean =>
  type === "file" && links === 1 && !isLinked && !isUnsteady;

/**
 * Whether the file already had the head entry's mtime at the point. That is not a given: on a volume without the
 * feature `exact-trees`, a later capture updates the entry's mtime without making a revision.
 */
const hasTimeOf = ({ snapshot, timeMs }: Point, { ctimeNs }: HeadEntry): boolean =>
  snapshot?.hasAllNames === true || Number(ctimeNs / 1_000_000n) < timeMs;

function fileAnswer(head: HeadEntry, stat: Stat): PastPath {
  const { path, revision, firstTimeMs: timeMs, sizeBytes, mtimeNs, operation, sha256 } = head;
  const { mode } = stat;
  const source = { type: "file" as const, path, revision, timeMs, sizeBytes, mode, mtimeNs, operation, sha256 };
  return { path, held: { is: "content", source }, live: untouchedFile(head, stat), isCaptured: true };
}
