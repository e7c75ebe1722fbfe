import { isNoWider } from "../model/attributes/directory-access.js";
import type { FilePath } from "../model/paths/path.js";
import type { Point, RevisionAtPoint } from "../read/query/timeline.js";
import type { PastParts } from "./dependencies.js";
import type { SourceRevision } from "./past-content.js";
import { QUICK, type SeenParent, SeenParents, THOROUGH } from "./seen-parents.js";
import { storedRights } from "./stored-rights.js";

/**
 * After this many reads, the directories of a captured tree get the rights that the capture found. The search only adds
 * a chmod between that capture and the point, and must not double the time of planning a large restore.
 */
const CAPTURED_READS_MAX = 2_048;

/** Completes the past state of directories by the rights that the changes below them have recorded. */
export class ParentsThen {
  private seen: SeenParents;
  private isThorough = false;

  constructor(
    private readonly parts: PastParts,
    private readonly point: Point,
  ) {
    this.seen = new SeenParents(parts, point.timeMs, QUICK);
  }

  /** Says that the caller makes a copy of `path`, and does not just list it. */
  copy(path: FilePath | ""): void {
    this.seen = new SeenParents(this.parts, this.point.timeMs, THOROUGH, path ? [path] : []);
    this.isThorough = true;
  }

  /**
   * For a directory that existed at the point, and is gone or replaced. `recorded` is what its own revisions say, and
   * `capturedMs` the time of the last capture that has seen it.
   */
  async ofGone(
    path: FilePath,
    recorded: SourceRevision | undefined,
    { revision, next }: RevisionAtPoint,
    capturedMs: number | undefined,
  ): Promise<SourceRevision | undefined> {
    const { timeMs } = this.point;
    if (recorded && capturedMs !== undefined) {
      if (capturedMs >= timeMs || !this.isThorough || this.seen.reads > CAPTURED_READS_MAX) return recorded;
    } else if (recorded && next?.kind === "REMOVE_DIRECTORY" && !next.isCaptured) return recorded;
    const seen = await this.seen.at(path);
    const ownMs = Math.max(capturedMs ?? 0, revision?.record.timeMs ?? 0);
    if (!seen || (recorded && (seen.timeMs <= ownMs || seen.timeMs > timeMs))) return recorded;
    return withRights(
      recorded ?? { type: "directory", path, revision: 0, timeMs: 0, sizeBytes: 0, sha256: undefined },
      seen,
    );
  }

  /**
   * For a directory that exists, but has changed since the point. It may have been opened or closed by hand, before or
   * after the point, so a copy gets the narrower rights.
   */
  async ofLive(live: SourceRevision): Promise<SourceRevision> {
    const seen = this.isThorough ? await this.seen.at(live.path) : undefined;
    return seen && !isNoWider(live.mode, seen.mode) ? withRights(live, seen) : live;
  }
}

function withRights(directory: Omit<SourceRevision, "mode">, { mode, rights }: SeenParent): SourceRevision {
  const xattrs = directory.rights?.xattrs;
  return { ...directory, mode, rights: { ...storedRights(rights)!, ...(xattrs && { xattrs }) } };
}
