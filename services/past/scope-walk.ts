import { asHint } from "../model/async/hint.js";
import { type FilePath, isReserved } from "../model/paths/path.js";
import type { LeftOut } from "../read/query/listing.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { Point } from "../read/query/timeline.js";
import { type PathScope, TreeGlobs } from "../read/query/tree-globs.js";
import { isDenied } from "../volume/denied.js";
import type { PastParts } from "./dependencies.js";
import { byComponents, type PathNode, type WalkObstacle } from "./directory-merge.js";
import type { FoundDirectories } from "./found-directories.js";
import { uncapturedAt } from "./lacking.js";
import { TreeWalk, type WalkFilter } from "./tree-walk.js";

const UNREADABLE = "is a directory that the service may not list, so its entries are not known";
const UNLISTED = "could not be listed";

/** Names the paths that a walk need not yield, or not enter, because its caller knows them already. */
export interface Skips {
  path(node: PathNode): false | Promise<boolean>;
  below(directory: PathNode): Promise<boolean>;
}

export interface ScopeRequest {
  readonly scope: PathScope & { readonly path: FilePath | "" };
  /** The past time or snapshot to read; undefined for the live tree. */
  readonly point: Point | undefined;
  readonly isInPlace: boolean;
  /**
   * The paths that could not be captured when the state at `point` was recorded, such as unreadable files. The walk
   * reports them even if they no longer exist.
   */
  readonly leftOut: readonly string[];
  /** Is called for each path, selected or not, and may throw to end the walk. */
  readonly onPath?: (() => void) | undefined;
  readonly skips?: Skips | undefined;
}

/**
 * The walk of a restore or an export: the paths that its globs select, in batches and in the order of listings. It goes
 * on after a directory has failed.
 */
export async function* scopeWalk(
  parts: PastParts,
  directories: FoundDirectories,
  request: ScopeRequest,
): AsyncGenerator<(PathNode | WalkObstacle)[]> {
  const { scope, point, isInPlace } = request;
  const { path } = scope;
  const filter = new ScopeFilter(request);
  const walk = new TreeWalk(parts, { tree: path, points: point ? [point] : [], filter, isInPlace });
  // If the stat fails, the walk tries to list the directory, and reports that failure.
  const mayBeDirectory = async () =>
    path === "" || (await asHint(directories.at(path).then((live) => live?.type === "directory"))) !== false;
  const live = walk.isLive && (await mayBeDirectory()) ? "directory" : undefined;
  const top: PathNode = { path, live, hasBelow: true, isManaged: true };
  if (path !== "" && (await filter.shows(top))) yield await filter.withLeftOut([top]);
  for await (const run of walk.below(top)) yield await filter.withLeftOut(run);
  yield await filter.leftOutBefore(undefined);
}

class ScopeFilter implements WalkFilter {
  private readonly globs: TreeGlobs;
  private readonly snapshotGlobs: TreeGlobs | undefined;
  /** The paths of `leftOut` that the walk has not reached yet, in reverse order. */
  private readonly unmet: string[];

  constructor(private readonly request: ScopeRequest) {
    const { scope, point, leftOut } = request;
    this.globs = new TreeGlobs(scope);
    this.snapshotGlobs = point?.snapshot && globsOf(point.snapshot);
    this.unmet = leftOut.toSorted(byComponents).reverse();
  }

  shows(node: PathNode): boolean | Promise<boolean> {
    if (!node.live && !node.isManaged) return false;
    const isSkipped = this.request.skips?.path(node);
    return isSkipped ? isSkipped.then((skips) => !skips && this.examines(node.path)) : this.examines(node.path);
  }

  private examines(path: string): boolean | Promise<boolean> {
    this.request.onPath?.();
    return this.selects(path);
  }

  async enters(directory: PathNode): Promise<boolean> {
    const { path } = directory;
    if (await this.request.skips?.below(directory)) return false;
    return !(await this.globs.excludesAllBelow(path)) && !(await this.snapshotGlobs?.excludesAllBelow(path));
  }

  async whyUnnamed({ name, problem }: LeftOut, path: string): Promise<string | undefined> {
    // Reserved names, such as the file system's own snapshot directories, are not reported in a restore in place.
    if (this.request.isInPlace && isReserved(Buffer.from(name).toString())) return undefined;
    return (await this.selects(path)) ? `has a path that ${problem}` : undefined;
  }

  async unlisted(path: string, error: unknown): Promise<WalkObstacle[]> {
    const { scope, leftOut } = this.request;
    if (path === scope.path || !isDenied(error)) return [{ path, why: UNLISTED, error }];
    // A directory in `leftOut` is already reported as uncaptured.
    return leftOut.includes(path) && (await this.selects(path)) ? [] : [{ path, why: UNREADABLE }];
  }

  /** Adds the paths of `leftOut` that the walk has passed without finding them. */
  async withLeftOut(run: (PathNode | WalkObstacle)[]): Promise<(PathNode | WalkObstacle)[]> {
    if (this.unmet.length === 0) return run;
    const all: (PathNode | WalkObstacle)[] = [];
    for (const found of run) {
      for (const each of await this.leftOutBefore(found.path)) all.push(each);
      all.push(found);
    }
    return all;
  }

  /** Takes the unmet paths that sort before `next`, or all of them. */
  async leftOutBefore(next: string | undefined): Promise<WalkObstacle[]> {
    const { unmet, request } = this;
    const passed: WalkObstacle[] = [];
    while (unmet.length > 0 && (next === undefined || byComponents(unmet.at(-1)!, next) <= 0)) {
      const path = unmet.pop()!;
      if (path !== next && (await this.selects(path)))
        passed.push({ path: path || ".", why: uncapturedAt(request.point) });
    }
    return passed;
  }

  private selects(path: string): boolean | Promise<boolean> {
    const isInSnapshot = (isInScope: boolean) => isInScope && (this.snapshotGlobs?.selects(path) ?? true);
    const answer = this.globs.selects(path);
    return typeof answer === "boolean" ? isInSnapshot(answer) : answer.then(isInSnapshot);
  }
}
