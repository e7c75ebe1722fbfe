import { LRUCache } from "lru-cache";
import type { Access } from "../../model/attributes/audience.js";
import { accessOf, CLOSED_MODE } from "../../model/attributes/directory-access.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { FilePath } from "../../model/paths/path.js";
import type { SourceRevision } from "../../past/past-content.js";
import type { PastTree } from "../../past/past-tree.js";
import { rightsOf } from "../../past/stored-rights.js";
import { type LiveAudiences, type PlannedAccess, UNKNOWN_GID } from "../../read/query/live-audiences.js";
import type { Point } from "../../read/query/timeline.js";

const DIRECTORIES_MAX = 4_096;

/** What the history says of a directory's permissions at a point. */
export interface PastAccess {
  readonly access: Access;
  /** The last time at which they are known to have held. A later record of a file in it knows better. */
  readonly knownMs: number;
  /** They are those of the live directory, which has changed since the point. */
  readonly isGuessed?: boolean;
}

/** The permissions that directories had at a point. */
export class PastDirectories {
  private readonly found = new LRUCache<FilePath, Promise<PastAccess>>(entriesAtMost(DIRECTORIES_MAX));

  constructor(
    readonly tree: PastTree,
    readonly point: Point,
    private readonly live: LiveAudiences,
    /** Those that the caller knows for certain. */
    private readonly given?: PlannedAccess,
  ) {}

  /** Takes a directory that the caller has read from `tree`, which saves reading it again. */
  note(source: SourceRevision): void {
    if (source.rights) this.found.set(source.path, asHandled(this.accessIn(source.path, source)));
  }

  at(path: FilePath): Promise<PastAccess> {
    const found = this.found.get(path) ?? this.find(path);
    this.found.set(path, found);
    return found;
  }

  private async find(path: FilePath): Promise<PastAccess> {
    const access = await this.given?.(path);
    if (access) return { access, knownMs: Number.POSITIVE_INFINITY };
    return await this.accessIn(path, await this.tree.parentAt(path));
  }

  private async accessIn(path: FilePath, source: SourceRevision | undefined): Promise<PastAccess> {
    const { snapshot, captures, timeMs } = this.point;
    // A directory that the history lacks may have been private.
    const { mode = CLOSED_MODE, revision = 0, mtimeNs } = source ?? {};
    const rights = rightsOf(source?.rights) ?? (await this.live.directory(path))?.rights;
    const access = rights ? accessOf({ mode, rights }) : { mode, owner: { uid: 0, gid: UNKNOWN_GID } };
    if (!source) return { access, knownMs: 0 };
    if (revision === 0)
      return mtimeNs === undefined ? { access, knownMs: 0, isGuessed: true } : { access, knownMs: timeMs };
    if (snapshot && snapshot.hasCapture !== false) return { access, knownMs: Number.POSITIVE_INFINITY };
    return { access, knownMs: Math.max(source.timeMs, (await captures?.of(path))?.foundMs ?? 0) };
  }
}

/** Nobody may ever wait for a noted directory. */
function asHandled<Result>(promise: Promise<Result>): Promise<Result> {
  promise.catch(() => undefined);
  return promise;
}
