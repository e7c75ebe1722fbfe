import { untouchedFile } from "../read/query/files.js";
import type { Point } from "../read/query/timeline.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import type { Stat, Volume } from "../volume/volume.js";
import type { PastParts } from "./dependencies.js";
import type { PathNode } from "./directory-merge.js";
import { untouchedAmong } from "./live-stats.js";
import { PackedHeads } from "./packed-heads.js";
import { NOTHING, type PastPath } from "./past-content.js";

/** The newest revision of an unchanged path, and its stat. A deleted path has no stat. */
export interface UnchangedPath {
  readonly head: HeadEntry;
  readonly stat: Stat | undefined;
}

/**
 * The fast path of a restore in place: finds the paths that are unchanged since a point by `lstat` alone, without
 * reading their records. It needs only each path's head entry, a summary of its newest revision.
 *
 * A capture has compared each entry with its revision, and stored the entry's ctime in the head entry. Any later change
 * of bytes, names, mode, owner, extended attributes, times or hard links updates the ctime, and no program can set it
 * back. So an entry with the same inode and ctime still equals the revision.
 */
export class UnchangedPaths {
  private constructor(
    private readonly volume: Volume,
    private readonly point: Point,
    private readonly heads: PackedHeads,
  ) {}

  /** Call this before the head rows are read; see `PackedHeads.prepare`. */
  static async since(parts: PastParts, point: Point): Promise<UnchangedPaths> {
    const heads = new PackedHeads(parts);
    await heads.prepare([point, undefined]);
    return new UnchangedPaths(parts.volume, point, heads);
  }

  /** Pass only paths that a capture of the point has seen. `isListed` is as in `untouchedAmong`. */
  async among(nodes: readonly PathNode[], isListed: boolean): Promise<Map<PathNode, UnchangedPath>> {
    const heads = await this.heads.validAt(nodes, [this.point, undefined]);
    const unchanged = new Map<PathNode, UnchangedPath>();
    for (const [node, stat] of await untouchedAmong(this.volume, heads, isListed)) {
      const head = heads.get(node)!;
      if (this.isProof(head, stat)) unchanged.set(node, { head, stat });
    }
    return unchanged;
  }

  /** `among`, as `PastTree` answers. It omits directories and symbolic links, whose answers need their records. */
  async answersFor(nodes: readonly PathNode[]): Promise<Map<PathNode, PastPath>> {
    const answers = new Map<PathNode, PastPath>();
    for (const [node, { head, stat }] of await this.among(nodes, true))
      if (!stat) answers.set(node, { path: head.path, held: NOTHING, live: undefined, isCaptured: true });
      else if (head.type === "file") answers.set(node, fileAnswer(head, stat));
    return answers;
  }

  private isProof({ type, isLinked, isUnsteady, ctimeNs }: HeadEntry, stat: Stat | undefined): boolean {
    const { snapshot } = this.point;
    // For a snapshot, a tombstone proves that the path held nothing. If the point is a time, the path may have had a
    // later revision whose record is lost. Leave that to the slow path, which detects the loss from the baton (I18).
    if (!stat) return snapshot !== undefined;
    const isOlder = Number(ctimeNs / 1_000_000n) < (snapshot ?? this.point).timeMs;
    // A later capture with other excludes may have renewed the ctime of a directory without seeing all its names.
    if (type === "directory") return isOlder;
    // Only the record tells the other names of a hard link. The capture of a snapshot without `hasAllNames` may have
    // updated the head's mtime without making a revision.
    return stat.links === 1 && !isLinked && !isUnsteady && (isOlder || snapshot?.hasAllNames === true);
  }
}

/** The head entry has no mode, so that is taken from `stat`. */
function fileAnswer(head: HeadEntry, stat: Stat): PastPath {
  const { path, revision, firstTimeMs: timeMs, sizeBytes, mtimeNs, operation, sha256 } = head;
  const { mode } = stat;
  const source = { type: "file" as const, path, revision, timeMs, sizeBytes, mode, mtimeNs, operation, sha256 };
  return { path, held: { is: "content", source }, live: untouchedFile(head, stat), isCaptured: true };
}
