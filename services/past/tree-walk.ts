import { isUtf8 } from "node:buffer";
import { PathNotFoundError, PathNotPlainError } from "../errors/index.js";
import { type FilePath, isReserved, problemOfPath } from "../model/paths/path.js";
import { isWhole } from "../model/snapshot.js";
import { isLeftOut, type LeftOut } from "../read/query/listing.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { Point } from "../read/query/timeline.js";
import type { TreeGlobs } from "../read/query/tree-globs.js";
import { isDenied } from "../volume/denied.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { isObstacle, liveNode, mergeDirectory, type PathNode, type WalkObstacle } from "./directory-merge.js";
import { managedPager, packedPager } from "./known-pages.js";
import { KnownPaths } from "./known-paths.js";
import { isWholeAt } from "./lacking.js";
import { statOf } from "./live-stats.js";

const NO_NAME = Buffer.alloc(0);

/**
 * An entry of a directory. If a paged listing resumes somewhere below this entry, `inside` has the path components from
 * the entry down to the cursor.
 */
export interface Child {
  readonly found: PathNode | WalkObstacle;
  readonly inside?: readonly Buffer[];
}

/**
 * Walks the union of the live tree and the paths that have revisions, in listing order. It holds only the ancestors of
 * its position in memory, and skips directories in which the caller may read nothing.
 */
export class TreeWalk {
  private readonly known: KnownPaths | undefined;
  private readonly scopes: readonly TreeGlobs[];
  /** Whether it lists the live tree. */
  readonly isLive: boolean;

  constructor(
    private readonly parts: PastDependencies,
    readonly tree: FilePath | "",
    /**
     * The past times or snapshots whose paths the walk must cover; undefined stands for the live tree. Paths that one
     * of the snapshots excludes are skipped. With an empty array, only the live tree is walked.
     */
    points: readonly (Point | undefined)[],
    private readonly reader: Reader,
    /** The same for all pages of one listing, so that they can share cached directories. See `Listing.page`. */
    private readonly listingId?: string,
  ) {
    const isPacked = points.every((point) => isWhole(point?.snapshot));
    const openPager = () => (isPacked ? packedPager(parts.archive, tree) : managedPager(parts, tree));
    this.known = points.length > 0 ? new KnownPaths(openPager) : undefined;
    this.scopes = points.flatMap((point) => (point?.snapshot?.exclude.length ? globsOf(point.snapshot) : []));
    this.isLive = points.length === 0 || points.some((point) => !isWholeAt(point));
  }

  /** The node of the tree itself, or of a path in it. */
  async nodeAt(path: FilePath | ""): Promise<PathNode> {
    if (path === "") return { path, live: this.isLive ? "directory" : undefined, hasBelow: true, isManaged: false };
    const stat = this.isLive ? await statOf(this.parts.volume, path) : undefined;
    return { path, live: stat?.type, hasBelow: (await this.known?.hasBelow(path)) ?? false, isManaged: true };
  }

  /** Whether the caller may see anything below `node`. */
  hasEntries({ path, live, hasBelow }: PathNode): boolean {
    return (hasBelow || live === "directory") && this.reader.rights.mayReadIn(path);
  }

  /**
   * All descendants of `directory` in pre-order, in batches. `position` is as in `children`. It descends only into the
   * directories that `enters` accepts.
   */
  async *below(
    directory: PathNode,
    position: readonly Buffer[] = [],
    enters: (directory: PathNode) => boolean = () => true,
  ): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const resumed = await this.resumedIn(directory, position);
    if (resumed && enters(resumed) && this.hasEntries(resumed)) yield* this.below(resumed, position.slice(1), enters);
    for await (const entries of this.entriesIn(directory, position[0])) {
      const run: (PathNode | WalkObstacle)[] = [];
      for (const found of entries) {
        run.push(found);
        if (isObstacle(found) || !this.hasEntries(found) || !enters(found)) continue;
        yield run.splice(0);
        yield* this.below(found, [], enters);
      }
      yield run;
    }
  }

  /**
   * The entries of `directory` from a cursor on. `position` has the cursor's path components, relative to `directory`.
   */
  async *children(directory: PathNode, position: readonly Buffer[] = []): AsyncGenerator<Child> {
    const resumed = await this.resumedIn(directory, position);
    if (resumed) yield { found: resumed, inside: position.slice(1) };
    for await (const entries of this.entriesIn(directory, position[0])) for (const found of entries) yield { found };
  }

  /** The entry of `directory` that contains the cursor; undefined if the cursor does not lie below any entry. */
  private async resumedIn(
    directory: PathNode,
    [name = NO_NAME, ...inside]: readonly Buffer[],
  ): Promise<PathNode | undefined> {
    const path = `${prefixOf(directory.path)}${name}` as FilePath;
    const isInside = inside.length > 0 && isUtf8(name) && !problemOfPath(path) && (await this.selects(path, true));
    return isInside ? await this.nodeAt(path) : undefined;
  }

  private async *entriesIn(
    { path, live, hasBelow }: PathNode,
    after: Buffer = NO_NAME,
  ): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const lives = live === "directory" ? this.liveIn(path, after) : undefined;
    for await (const entries of mergeDirectory(lives, hasBelow ? this.known?.entriesIn(path, after) : undefined)) {
      this.reader.signal.throwIfAborted();
      const run: (PathNode | WalkObstacle)[] = [];
      for (const found of entries)
        if (this.scopes.length === 0 || isObstacle(found) || (await this.selects(found.path, isDirectory(found))))
          run.push(found);
      yield run;
    }
  }

  private async *liveIn(path: FilePath | "", afterName: Buffer): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const after = Buffer.concat([Buffer.from(prefixOf(path)), afterName]);
    try {
      for await (const listed of this.parts.listing.runsBelow(path, false, after, this.listingId)) {
        const run: (PathNode | WalkObstacle)[] = [];
        for (const each of listed)
          if (!isLeftOut(each)) run.push(liveNode(each.path, each.type));
          else if (await this.shows(each)) run.push(unnamed(each));
        yield run;
      }
    } catch (error) {
      // The directory was removed or replaced during the walk.
      if (error instanceof PathNotFoundError || error instanceof PathNotPlainError) return;
      if (!isDenied(error)) throw error;
      const why = "is a directory that the service may not list";
      if (this.reader.rights.mayRead(path)) yield [{ path, why }];
    }
  }

  private async shows({ directory, name }: LeftOut): Promise<boolean> {
    const text = Buffer.from(name).toString();
    // Reserved names, such as the file system's own snapshot directories, are not reported.
    if (isReserved(text) || !this.reader.rights.mayReadUnnamed(directory)) return false;
    return await this.selects(directory === "" ? text : `${directory}/${text}`);
  }

  private async selects(path: string, isDirectory = false): Promise<boolean> {
    for (const scope of this.scopes) if (!(await scope.selects(path, isDirectory))) return false;
    return true;
  }
}

const isDirectory = ({ live, hasBelow }: PathNode): boolean => hasBelow || live === "directory";

const prefixOf = (directory: string): string => directory && `${directory}/`;

function unnamed({ directory, name, problem }: LeftOut): WalkObstacle {
  const bytes = Buffer.concat([Buffer.from(prefixOf(directory)), name]);
  return { path: bytes.toString(), why: `has no history, because its path ${problem}`, bytes };
}

/** Splits the path `bytes` into its components relative to `tree`. A trailing slash gives an empty last component. */
export function positionIn(tree: string, bytes: Buffer): Buffer[] {
  const within = tree === "" ? bytes : bytes.subarray(Buffer.byteLength(tree) + 1);
  return within
    .toString("latin1")
    .split("/")
    .map((name) => Buffer.from(name, "latin1"));
}
