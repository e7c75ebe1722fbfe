import { untouchedFile } from "../read/query/files.js";
import type { Point } from "../read/query/timeline.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import type { Stat, Volume } from "../volume/volume.js";
import type { Node } from "./directory-merge.js";
import { NOTHING, type PastPath } from "./held.js";
import { untouchedAmong } from "./live-stats.js";

/**
 * Answers for the paths that a restore in place finds as they were, without a record or a baton. `heads` has the
 * entries that are the revisions of `point`, of paths that a complete capture has seen.
 *
 * A capture has compared the file with that revision, and has noted its change time in the entry. Each later change of
 * bytes, mode, owner, extended attributes, times or hard links sets the change time, and no program can set it back. So
 * a file with the same inode and change time still is the revision, and `lstat` gives the mode that the entry lacks.
 *
 * Only a record has the rights of a directory, the target of a link, and the group of a hard link.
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
    // At a time, only the baton would show that the record of a later file is lost (I18).
    if (!stat && point.snapshot)
      answers.set(node, { path: head.path, held: NOTHING, live: undefined, isCaptured: true });
  }
  return answers;
}

const isPlainFile = ({ type, isLinked, isUnsteady }: HeadEntry, { links }: Stat): boolean =>
  type === "file" && links === 1 && !isLinked && !isUnsteady;

/** Without the feature `exact-trees`, a capture notes a new modification time in the entry and makes no revision. */
const hasTimeOf = ({ snapshot, timeMs }: Point, { ctimeNs }: HeadEntry): boolean =>
  snapshot?.hasAllNames === true || Number(ctimeNs / 1_000_000n) < timeMs;

function fileAnswer(head: HeadEntry, stat: Stat): PastPath {
  const { path, revision, firstTimeMs: timeMs, sizeBytes, mtimeNs, operation, sha256 } = head;
  const { mode } = stat;
  const source = { type: "file" as const, path, revision, timeMs, sizeBytes, mode, mtimeNs, operation, sha256 };
  return { path, held: { is: "content", source }, live: untouchedFile(head, stat), isCaptured: true };
}
