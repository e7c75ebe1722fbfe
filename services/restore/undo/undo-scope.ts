import { chained, type Items } from "../../model/async/sequences.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { ManagedPaths } from "../../past/managed-paths.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import type { RestoreRequest } from "../request.js";

/**
 * The paths that the request of an undo names. A path is *outside* if it is not at or below the request's path. The
 * undo changes such a path only as the other end of a move. A path that is not outside, but that the globs leave out,
 * is never changed.
 */
export class UndoScope {
  private readonly globs: TreeGlobs;
  /** The tree that belongs to the request beside its own path, if any. */
  private readonly beside: FilePath | "" | undefined;

  /** `undone` is the request of the job that is undone, if any. */
  constructor(
    private readonly request: RestoreRequest,
    undone: RestoreRequest | undefined,
    private readonly mayRead: (path: FilePath) => boolean,
  ) {
    const { path, tree, include, exclude, releases } = request;
    this.globs = new TreeGlobs(request);
    // What an earlier undo of this tree has changed outside of it, it has changed as the other end of a move.
    const hasAll = undone?.undo && (tree ? isWithin(undone.path, path) : !undone.tree && undone.path === path);
    this.beside = include.length + exclude.length > 0 ? undefined : hasAll ? "" : releases;
  }

  isOutside(path: FilePath): boolean {
    const { path: top, tree } = this.request;
    return !(tree ? isWithin(path, top) : path === top) && !this.isBeside(path);
  }

  /**
   * An undo may run without the right to read its whole tree. So no glob sees a path that the caller may not read: the
   * job's counts, or the refusal of an ambiguous include, would confirm a guess of its name.
   */
  async selects(path: FilePath): Promise<boolean> {
    return this.mayRead(path) && (this.isBeside(path) || (await this.globs.selects(path)));
  }

  /** All paths with revisions that are not outside. Not for the undo of a job, whose plan lists its paths. */
  paths(managed: ManagedPaths): Items<FilePath> {
    const { path, tree } = this.request;
    if (!tree) return [path as FilePath];
    return this.beside ? chained(managed.within(path), managed.within(this.beside)) : managed.within(path);
  }

  private isBeside(path: FilePath): boolean {
    return this.beside !== undefined && isWithin(path, this.beside);
  }
}
