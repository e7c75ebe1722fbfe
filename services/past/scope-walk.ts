import { PathNotFoundError, PathNotPlainError } from "../errors/index.js";
import { byBytes, type FilePath, isReserved } from "../model/paths/path.js";
import { isWhole } from "../model/snapshot.js";
import { isLeftOut } from "../read/query/listing.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { Point } from "../read/query/timeline.js";
import { type PathScope, TreeGlobs } from "../read/query/tree-globs.js";
import { DIFFERENCE_MS_MAX } from "../storage/protocol/clock.js";
import { isDenied } from "../volume/denied.js";
import type { PastParts } from "./dependencies.js";
import { isObstacle, liveNode, mergeDirectory, type PathNode, type WalkObstacle } from "./directory-merge.js";
import type { FoundDirectories } from "./found-directories.js";
import { managedPager, packedPager } from "./known-pages.js";
import { KnownPaths } from "./known-paths.js";
import { isWholeAt, uncapturedAt } from "./lacking.js";

const NO_NAME = Buffer.alloc(0);
const UNREADABLE = "is a directory that the service may not list, so its entries are not known";
const UNLISTED = "could not be listed";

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
}

/**
 * Finds the paths that a restore or an export selects, in the order of listings: those that are live or have revisions.
 * It holds only the directories above its position in memory. Unlike `TreeWalk`, it applies globs in place of a
 * caller's rights, and goes on after a directory has failed.
 */
export class ScopeWalk {
  private readonly known: KnownPaths | undefined;
  private readonly globs: readonly TreeGlobs[];
  /** The paths of `leftOut` that the walk has not reached yet, in reverse order. */
  private readonly unmet: string[];
  private readonly run: (PathNode | WalkObstacle)[] = [];

  constructor(
    private readonly parts: PastParts,
    private readonly directories: FoundDirectories,
    private readonly request: ScopeRequest,
  ) {
    const { scope, point, leftOut } = request;
    const openPager = () =>
      isWhole(point?.snapshot) ? packedPager(parts.archive, scope.path) : managedPager(parts, scope.path);
    this.known = point && new KnownPaths(openPager);
    this.globs = [new TreeGlobs(scope), ...(point?.snapshot ? [globsOf(point.snapshot)] : [])];
    this.unmet = leftOut.toSorted(byComponents).reverse();
  }

  /**
   * Yields the selected paths in batches. A directory that cannot be listed appears twice: as a node, then as an
   * obstacle.
   */
  async *runs(): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { scope, point, isInPlace } = this.request;
    const live = isInPlace || !isWholeAt(point) ? "directory" : undefined;
    const top: PathNode = { path: scope.path, live, hasBelow: true, isManaged: true };
    if (top.path !== "") await this.add(top);
    yield* this.below(top, true);
    await this.addLeftOut(undefined);
    yield this.run;
  }

  /** `isParentListed` is false below a directory whose listing has failed. */
  private async *below(directory: PathNode, isParentListed: boolean): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    let isListed = isParentListed;
    const isLive = directory.live === "directory";
    const lives = isLive ? this.liveIn(directory.path, () => (isListed = false)) : undefined;
    for await (const entries of mergeDirectory(lives, this.known?.entriesIn(directory.path, NO_NAME))) {
      for (const each of entries) {
        if (isObstacle(each)) {
          await this.add(each);
          continue;
        }
        // `row` has the path's newest revision, and lets the caller take a shortcut that treats an unset `live` as "no
        // file on disk". That is wrong if the directory could not be listed. So drop `row` then, which makes the caller
        // stat the path.
        if (each.live || each.isManaged) await this.add(isListed ? each : { ...each, row: undefined });
        if ((each.hasBelow || each.live === "directory") && (await this.enters(each.path)))
          yield* this.below(each, isListed);
      }
      yield this.run.splice(0);
    }
  }

  private async *liveIn(directory: FilePath | "", onFailure: () => void): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { scope, isInPlace } = this.request;
    const isTop = directory === scope.path;
    let refreshed: Promise<void> | undefined;
    const refresh = () => (refreshed ??= this.refreshAfterListing(directory));
    try {
      if (isTop && directory !== "" && (await this.directories.at(directory))?.type !== "directory") return;
      for await (const listed of this.parts.listing.runsBelow(directory, false, NO_NAME)) {
        await refresh();
        const run: (PathNode | WalkObstacle)[] = [];
        for (const each of listed) {
          if (!isLeftOut(each)) {
            run.push(liveNode(each.path, each.type));
            continue;
          }
          const name = Buffer.from(each.name).toString();
          const path = directory === "" ? name : `${directory}/${name}`;
          // Reserved names, such as the file system's own snapshot directories, are not reported in a restore in place.
          if (!(isInPlace && isReserved(name)) && (await this.selects(path)))
            run.push({ path, why: `has a path that ${each.problem}` });
        }
        yield run;
      }
    } catch (error) {
      onFailure();
      await refresh();
      yield await this.obstaclesOf(directory, error);
    }
  }

  private async obstaclesOf(path: string, error: unknown): Promise<WalkObstacle[]> {
    const { scope, leftOut } = this.request;
    const isGone = error instanceof PathNotFoundError || error instanceof PathNotPlainError;
    if (path === scope.path || !(isGone || isDenied(error))) return [{ path, why: UNLISTED, error }];
    // Add no obstacle for a directory that is gone. Nor for one in `leftOut`, which is already reported as uncaptured.
    return isGone || (leftOut.includes(path) && (await this.selects(path))) ? [] : [{ path, why: UNREADABLE }];
  }

  /**
   * Drops the cached list of paths that have revisions, if the directory just listed has changed recently.
   *
   * This closes a race for exports and restores to another path, which hold no lease on their source. Suppose that a
   * file has no revision when the list is cached. The service then deletes the file, saving it as a revision, before
   * its directory is listed. The file would be in neither the listing nor the cached list.
   */
  private async refreshAfterListing(directory: string): Promise<void> {
    const { point, isInPlace } = this.request;
    if (!point || isInPlace) return;
    const stat = await this.parts.volume.peek((directory || ".") as FilePath).catch(() => undefined);
    if (!stat || Number(stat.ctimeNs / 1_000_000n) >= point.askedMs - DIFFERENCE_MS_MAX) this.known?.refresh();
  }

  private async add(found: PathNode | WalkObstacle): Promise<void> {
    if (!isObstacle(found)) {
      this.request.onPath?.();
      if (!(await this.selects(found.path))) return;
    }
    if (this.unmet.length > 0) await this.addLeftOut(found.path);
    this.run.push(found);
  }

  /**
   * Reports the paths of `leftOut` that sort before `next` and that the walk has not found. If `next` is undefined, it
   * reports all that remain.
   */
  private async addLeftOut(next: string | undefined): Promise<void> {
    const { unmet, request } = this;
    while (unmet.length > 0 && (next === undefined || byComponents(unmet.at(-1)!, next) <= 0)) {
      const path = unmet.pop()!;
      if (path !== next && (await this.selects(path)))
        this.run.push({ path: path || ".", why: uncapturedAt(request.point) });
    }
  }

  private async selects(path: string): Promise<boolean> {
    for (const globs of this.globs) {
      // Without patterns the answer is synchronous. Skip the `await`, which would dominate the cost per path.
      const answer = globs.selects(path);
      if (answer !== true && !(await answer)) return false;
    }
    return true;
  }

  private async enters(path: string): Promise<boolean> {
    for (const globs of this.globs) if (await globs.excludesAllBelow(path)) return false;
    return true;
  }
}

/** Compares paths component by component, so that a directory's descendants come right after it, as in a listing. */
const byComponents = (left: string, right: string): number =>
  byBytes(left.replaceAll("/", "\0"), right.replaceAll("/", "\0"));
