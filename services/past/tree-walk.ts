import { isUtf8 } from "node:buffer";
import { PathNotFoundError, PathNotPlainError } from "../errors/index.js";
import { asHint } from "../model/async/hint.js";
import { type FilePath, problemOfPath } from "../model/paths/path.js";
import { isWhole } from "../model/snapshot.js";
import { isLeftOut, type LeftOut } from "../read/query/listing.js";
import type { Point } from "../read/query/timeline.js";
import { DIFFERENCE_MS_MAX } from "../storage/protocol/clock.js";
import type { PastParts } from "./dependencies.js";
import { isObstacle, isParent, liveNode, mergeDirectory, type PathNode, type WalkObstacle } from "./directory-merge.js";
import { managedPager, packedPager } from "./known-pages.js";
import { KnownPaths } from "./known-paths.js";
import { isWholeAt } from "./lacking.js";
import { statOf } from "./live-stats.js";

const NO_NAME = Buffer.alloc(0);

/** Decides what a walk yields and enters. Answers may be synchronous, since an `await` would dominate a path's cost. */
export interface WalkFilter {
  shows(node: PathNode): boolean | Promise<boolean>;
  enters(directory: PathNode, isShown: boolean): boolean | Promise<boolean>;
  /** The `why` of an entry whose path is not valid; undefined if it is not reported. */
  whyUnnamed(entry: LeftOut, path: string): Promise<string | undefined>;
  /** What is reported of a directory that cannot be listed. The walk goes on with its history, unless this throws. */
  unlisted(directory: string, error: unknown): Promise<WalkObstacle[]>;
}

export interface WalkRequest {
  readonly tree: FilePath | "";
  /** The points whose paths the walk must cover; undefined stands for the live tree. With none, it reads no history. */
  readonly points: readonly (Point | undefined)[];
  readonly filter: WalkFilter;
  /** For a restore to the original paths. It always needs the live tree, and its lease keeps the service out of it. */
  readonly isInPlace?: boolean;
  readonly signal?: AbortSignal;
  /** The same for all pages of one listing, so that they can share cached directories. See `Listing.page`. */
  readonly listingId?: string | undefined;
}

/**
 * Walks the union of the live tree and the paths that have revisions, in listing order. It holds only the ancestors of
 * its position in memory.
 *
 * A file without a revision gets one when the service deletes it, and so passes from the live tree to the history. The
 * walk cannot miss it, because it reads the history of a changed directory only after it has listed that directory.
 */
export class TreeWalk {
  readonly tree: FilePath | "";
  /** Whether it lists the live tree. */
  readonly isLive: boolean;
  private readonly known: KnownPaths | undefined;
  /** Whether a file that belongs to one of the points can pass from the live tree to the history during the walk. */
  private readonly isRacing: boolean;
  private readonly startMs = Date.now();

  constructor(
    private readonly parts: PastParts,
    private readonly request: WalkRequest,
  ) {
    const { tree, points, isInPlace = false } = request;
    const isPacked = points.every((point) => isWhole(point?.snapshot));
    const openPager = () => (isPacked ? packedPager(parts.archive, tree) : managedPager(parts, tree));
    this.tree = tree;
    this.known = points.length > 0 ? new KnownPaths(openPager) : undefined;
    this.isLive = isInPlace || points.length === 0 || points.some((point) => !isWholeAt(point));
    this.isRacing = !isInPlace && points.some((point) => point && !isWholeAt(point));
  }

  /** The node of the tree itself, or of a path in it. */
  async nodeAt(path: FilePath | ""): Promise<PathNode> {
    if (path === "") return { path, live: this.isLive ? "directory" : undefined, hasBelow: true, isManaged: false };
    const stat = this.isLive ? await statOf(this.parts.volume, path) : undefined;
    if (this.isRacing && stat?.type !== "directory") this.known?.refresh();
    return { path, live: stat?.type, hasBelow: (await this.known?.hasBelow(path)) ?? false, isManaged: true };
  }

  /**
   * The descendants of `directory` in pre-order, in batches. `position` has the path components of a cursor, relative to
   * `directory`. It descends only into the directories that both the filter and `enters` accept. A directory that cannot
   * be listed comes as a node, and then as what the filter makes of it.
   */
  async *below(
    directory: PathNode,
    position: readonly Buffer[] = [],
    enters: (directory: PathNode) => boolean | Promise<boolean> = () => true,
  ): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { filter } = this.request;
    const resumed = await this.resumedIn(directory, position);
    if (resumed && isParent(resumed) && (await enters(resumed)) && (await filter.enters(resumed, true)))
      yield* this.below(resumed, position.slice(1), enters);
    for await (const entries of this.entriesIn(directory, position[0])) {
      const run: (PathNode | WalkObstacle)[] = [];
      for (const found of entries) {
        const answer = isObstacle(found) || filter.shows(found);
        const isShown = answer === true || (await answer);
        if (isShown) run.push(found);
        if (isObstacle(found) || !isParent(found)) continue;
        if (!(await enters(found)) || !(await filter.enters(found, isShown))) continue;
        yield run.splice(0);
        yield* this.below(found, [], enters);
      }
      yield run;
    }
  }

  /** The entry of `directory` that contains the cursor; undefined if the cursor does not lie below any entry. */
  async resumedIn(directory: PathNode, [name = NO_NAME, ...inside]: readonly Buffer[]): Promise<PathNode | undefined> {
    const path = `${prefixOf(directory.path)}${name}` as FilePath;
    if (inside.length === 0 || !isUtf8(name) || problemOfPath(path)) return undefined;
    return (await this.request.filter.shows(liveNode(path, "directory"))) ? await this.nodeAt(path) : undefined;
  }

  private async *entriesIn(directory: PathNode, after: Buffer = NO_NAME): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { path, live, hasBelow } = directory;
    let { isUnlisted } = directory;
    const lives = live === "directory" ? this.liveIn(path, after, () => (isUnlisted = true)) : undefined;
    const knowns = hasBelow || this.isRacing ? this.known?.entriesIn(path, after) : undefined;
    for await (const entries of mergeDirectory(lives, knowns)) {
      this.request.signal?.throwIfAborted();
      // With a `row`, a reader may take a shortcut that treats an unset `live` as "no file on disk".
      yield isUnlisted ? entries.map((each) => ({ ...each, row: undefined, isUnlisted: true })) : entries;
    }
  }

  private async *liveIn(
    path: FilePath | "",
    afterName: Buffer,
    onFailure: () => void,
  ): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { filter, listingId } = this.request;
    const after = Buffer.concat([Buffer.from(prefixOf(path)), afterName]);
    let refreshed: Promise<void> | undefined;
    const refresh = () => (refreshed ??= this.refreshAfterListing(path));
    try {
      for await (const listed of this.parts.listing.runsBelow(path, false, after, listingId)) {
        await refresh();
        const run: (PathNode | WalkObstacle)[] = [];
        for (const each of listed)
          if (isLeftOut(each)) run.push(...(await this.unnamed(each)));
          else run.push(liveNode(each.path, each.type));
        yield run;
      }
    } catch (error) {
      await refresh();
      // The directory was removed or replaced during the walk.
      if (error instanceof PathNotFoundError || error instanceof PathNotPlainError) return;
      onFailure();
      yield await filter.unlisted(path, error);
    }
  }

  /** Drops the cached paths of the history, unless the directory just listed has not changed since the walk began. */
  private async refreshAfterListing(directory: string): Promise<void> {
    if (!this.isRacing) return;
    const stat = await asHint(this.parts.volume.peek((directory || ".") as FilePath));
    if (!stat || Number(stat.ctimeNs / 1_000_000n) >= this.startMs - DIFFERENCE_MS_MAX) this.known?.refresh();
  }

  private async unnamed(entry: LeftOut): Promise<WalkObstacle[]> {
    const bytes = Buffer.concat([Buffer.from(prefixOf(entry.directory)), entry.name]);
    const path = bytes.toString();
    const why = await this.request.filter.whyUnnamed(entry, path);
    return why === undefined ? [] : [{ path, why, bytes }];
  }
}

const prefixOf = (directory: string): string => directory && `${directory}/`;

/** Splits the path `bytes` into its components relative to `tree`. A trailing slash gives an empty last component. */
export function positionIn(tree: string, bytes: Buffer): Buffer[] {
  const within = tree === "" ? bytes : bytes.subarray(Buffer.byteLength(tree) + 1);
  return within
    .toString("latin1")
    .split("/")
    .map((name) => Buffer.from(name, "latin1"));
}
