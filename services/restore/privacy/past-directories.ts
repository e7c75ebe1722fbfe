import { LRUCache } from "lru-cache";
import { allOf } from "../../model/async/each.js";
import { type Audience, audienceOf } from "../../model/attributes/audience.js";
import { CLOSED_MODE } from "../../model/attributes/directory-access.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { FilePath } from "../../model/paths/path.js";
import { ancestorsOf, parentOf } from "../../model/paths/path.js";
import type { PastParts } from "../../past/dependencies.js";
import type { SourceRevision } from "../../past/past-content.js";
import type { PastTree } from "../../past/past-tree.js";
import { SeenParents } from "../../past/seen-parents.js";
import { rightsOf } from "../../past/stored-rights.js";
import { type LiveAudiences, type PlannedAccess, UNKNOWN_GID } from "../../read/query/live-audiences.js";
import type { Point } from "../../read/query/timeline.js";

const DIRECTORIES_MAX = 4_096;

/** Whom a directory admitted at a point, by the history. */
export interface PastDirectory {
  readonly path: FilePath;
  readonly audience: Audience;
  /** The last time at which that is known to have held. A later record of a file in it knows better. */
  readonly knownMs: number;
  /** It has no revision then. The answer is that of the live directory, which is `unchanged` since the point or not. */
  readonly live?: "unchanged" | "changed";
}

/** The permissions that directories had at a point. */
export class PastDirectories {
  private readonly found = new LRUCache<FilePath, Promise<PastDirectory>>(entriesAtMost(DIRECTORIES_MAX));
  private readonly ways = new LRUCache<string, Promise<PastDirectory[]>>(entriesAtMost(DIRECTORIES_MAX));
  /** What the changes below a directory have recorded of it. A search may read many records. */
  readonly seen: SeenParents;

  constructor(
    parts: PastParts,
    readonly tree: PastTree,
    readonly point: Point,
    private readonly live: LiveAudiences,
    /** Those that the caller knows for certain. */
    private readonly given?: PlannedAccess,
  ) {
    this.seen = new SeenParents(parts, point.timeMs);
  }

  /** Takes a directory that the caller has read from `tree`, which saves reading it again. */
  note(source: SourceRevision): void {
    if (source.revision === 0 || !source.rights) return;
    const judging = this.judge(source.path, source);
    // It may be that nobody waits for it.
    judging.catch(() => undefined);
    this.found.set(source.path, judging);
  }

  /** The directories above `path`, from `top` down. */
  above(path: FilePath, top = ""): Promise<PastDirectory[]> {
    const key = `${top.length} ${parentOf(path)}`;
    const find = () =>
      allOf(
        ancestorsOf(path)
          .reverse()
          .flatMap((each) => (each.length < top.length ? [] : this.at(each))),
      );
    return this.ways.get(key) ?? this.ways.set(key, find()).get(key)!;
  }

  private at(path: FilePath): Promise<PastDirectory> {
    return this.found.get(path) ?? this.found.set(path, this.find(path)).get(path)!;
  }

  private async find(path: FilePath): Promise<PastDirectory> {
    const access = await this.given?.(path);
    if (access) return { path, audience: audienceOf(access), knownMs: Number.POSITIVE_INFINITY };
    return await this.judge(path, await this.tree.parentAt(path));
  }

  private async judge(path: FilePath, source: SourceRevision | undefined): Promise<PastDirectory> {
    const { snapshot, captures, timeMs } = this.point;
    // A directory that the history lacks may have been private.
    const { mode = CLOSED_MODE, revision = 0, mtimeNs } = source ?? {};
    const live = revision > 0 && source?.rights ? undefined : await this.live.directory(path);
    const { owner = { uid: 0, gid: UNKNOWN_GID }, acl } = rightsOf(source?.rights) ?? live?.rights ?? {};
    const known = { path, audience: audienceOf({ mode, owner, acl }) };
    if (!source) return { ...known, knownMs: 0 };
    if (revision === 0)
      return { ...known, knownMs: timeMs, ...(live && { live: mtimeNs === undefined ? "changed" : "unchanged" }) };
    if (snapshot && snapshot.hasCapture !== false) return { ...known, knownMs: Number.POSITIVE_INFINITY };
    return { ...known, knownMs: Math.max(source.timeMs, (await captures?.of(path))?.foundMs ?? 0) };
  }
}
