import { BackupError, PathNotFoundError } from "../errors/index.js";
import { mapBatches, rebatched } from "../model/async/batches.js";
import { sameDirectoryRights, sameMetadata } from "../model/attributes/file-metadata.js";
import { sameBytes } from "../model/content.js";
import type { FilePath } from "../model/paths/path.js";
import type { Point } from "../read/query/timeline.js";
import { isDenied } from "../volume/denied.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { DiffScope } from "./diff-scope.js";
import { isObstacle, isParent, type PathNode, pathOf, type WalkObstacle } from "./directory-merge.js";
import { OvertakenReadError } from "./errors.js";
import { leftOutIn, uncapturedAt } from "./lacking.js";
import { untouchedAmong } from "./live-stats.js";
import { PackedHeads } from "./packed-heads.js";
import { PastListing } from "./past-listing.js";
import { PastTree } from "./past-tree.js";
import { hasEntries, readerWalk } from "./reader-walk.js";
import { sideOf } from "./side.js";
import { DENIED, isEntry, type PastEntry, type PastState, pastStateOf } from "./state.js";
import { rightsOf } from "./stored-rights.js";
import type { TreeWalk } from "./tree-walk.js";

/**
 * The batch sizes of the two stages of a diff. The first cheaply rules out unchanged paths by the head tables, the
 * index of each path's newest packed revision. The second reads the records of the remaining paths.
 */
const WALKED_MAX = 512;
const BATCH = 128;

export interface TreeDifference {
  readonly path: string;
  readonly kind: "ADDED" | "DELETED" | "MODIFIED" | "TYPE" | "ATTRIBUTES" | "UNKNOWN";
  readonly base?: PastEntry | undefined;
  readonly target?: PastEntry | undefined;
  /** For UNKNOWN: the reason. The user's message is `<path> <why>`. */
  readonly why?: string;
}

/**
 * Turns the error from reading a file into the `why` of a difference. Rethrows any error that is not about this file.
 */
export function whyUnread(error: unknown): string {
  if (error instanceof OvertakenReadError) return "has no revision, and was changed while it was read";
  if (error instanceof BackupError) return "has a revision that is damaged, or was removed meanwhile";
  if (isDenied(error)) return DENIED;
  throw error;
}

/**
 * Compares a tree at two points; undefined is the live tree. It walks the tree once. A path that has not changed since
 * before both points costs an entry of the head tables and one `lstat`.
 */
export class TreeDiff {
  private readonly walk: TreeWalk;
  private readonly heads: PackedHeads;
  /** The paths that the captures of either side have missed and the walk has not reached yet, with the reason. */
  private readonly leftOut = new Map<string, string>();

  constructor(
    private readonly parts: PastDependencies,
    tree: FilePath | "",
    private readonly points: readonly [base: Point | undefined, target: Point | undefined],
    private readonly reader: Reader,
    private readonly scope = new DiffScope({ path: tree, include: [], exclude: [] }, tree),
  ) {
    this.walk = readerWalk(parts, tree, points, reader);
    this.heads = new PackedHeads(parts);
  }

  /** Yields batches, which may be empty. Throws PATH_NOT_FOUND for a path that is not live and has no history. */
  async *differences(): AsyncGenerator<TreeDifference[]> {
    const { walk, parts } = this;
    await this.heads.prepare(this.points);
    const top = await walk.nodeAt(walk.tree);
    const path = top.path as FilePath;
    if (!top.hasBelow && !(await parts.files.peekAnyway(path)) && !(await parts.revisions.head(path)))
      throw new PathNotFoundError({ path });
    for (const point of this.points)
      for (const each of await leftOutIn(walk.tree, point))
        if (this.reader.rights.mayRead(each) && (await this.scope.reaches(each)))
          this.leftOut.set(each, uncapturedAt(point));
    if (top.path !== "") yield (await this.compareAll([top])).filter((each) => each !== undefined);
    if (hasEntries(top, this.reader)) yield* mapBatches(this.candidates(top), (batch) => this.compareAll(batch));
    // The remaining uncaptured paths were not walked: they have no history, and no longer exist.
    yield [...this.leftOut].map(([path, why]) => ({ path, kind: "UNKNOWN", why }));
  }

  /** Yields all that the tree has at the base point, in listing order, for a comparison with another tree. */
  async *states(): AsyncGenerator<PastState> {
    const {
      walk,
      points: [point],
    } = this;
    await this.heads.prepare(this.points);
    const top = await walk.nodeAt(walk.tree);
    yield* (await this.statesOf(this.readable([top]), point)).filter((each) => each !== undefined);
    if (!hasEntries(top, this.reader)) return;
    for await (const batch of rebatched(this.below(top), BATCH)) {
      const nodes = this.readable(batch);
      const states = await this.statesOf(nodes, point);
      yield* batch.flatMap((each) => (isObstacle(each) ? (each as PastState) : (states[nodes.indexOf(each)] ?? [])));
    }
  }

  /**
   * Yields the paths below `top` that may differ, in batches. It yields empty batches too: the consumer reads ahead,
   * and would otherwise hold back finished results during a long series of unchanged paths.
   */
  private async *candidates(top: PathNode): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    for await (const walked of rebatched(this.below(top), WALKED_MAX)) {
      const same = await this.sameAmong(this.readable(walked));
      const open = walked.filter((each) => isObstacle(each) || !same.has(each) || this.leftOut.has(each.path));
      do yield open.splice(0, BATCH);
      while (open.length > 0);
    }
  }

  /**
   * The walk, narrowed to the scope. `walk` itself must stay whole: a directory without a revision existed if it had any
   * entry, also an excluded one.
   */
  private async *below(top: PathNode): AsyncGenerator<(PathNode | WalkObstacle)[]> {
    const { walk, scope, reader } = this;
    if (scope.hasAll) return yield* walk.below(top);
    const isSelected = (found: PathNode | WalkObstacle) =>
      isObstacle(found)
        ? scope.reaches(found.path)
        : reader.rights.mayRead(found.path) && scope.selects(found.path, isParent(found));
    for await (const run of walk.below(top, [], ({ path }) => scope.enters(path))) {
      const selected: (PathNode | WalkObstacle)[] = [];
      for (const found of run)
        if (await isSelected(found)) selected.push(found);
        else if (!isObstacle(found) && !isParent(found)) this.leftOut.delete(found.path);
      yield selected;
    }
  }

  private readable(found: readonly (PathNode | WalkObstacle)[]): PathNode[] {
    return found.filter((each): each is PathNode => !isObstacle(each) && this.reader.rights.mayRead(each.path));
  }

  private async compareAll(batch: readonly (PathNode | WalkObstacle)[]): Promise<(TreeDifference | undefined)[]> {
    const nodes = this.readable(batch);
    const bases = await this.statesOf(nodes, this.points[0]);
    const targets = await this.statesOf(nodes, this.points[1]);
    const found = new Map<PathNode, TreeDifference | undefined>();
    // One at a time: each may read a large file.
    for (const [at, node] of nodes.entries()) found.set(node, await this.compare(node.path, bases[at], targets[at]));
    return batch.map((each) => {
      const { path } = each;
      const why = isObstacle(each) ? each.why : this.leftOut.get(path);
      const difference = isObstacle(each) ? undefined : found.get(each);
      this.leftOut.delete(path);
      return why === undefined ? difference : { ...difference, path, kind: "UNKNOWN", why };
    });
  }

  /**
   * The paths that cannot differ: their newest revision was current at both points, and no other program has touched
   * them.
   */
  private async sameAmong(nodes: readonly PathNode[]): Promise<Pick<ReadonlySet<PathNode>, "has">> {
    const { parts, points } = this;
    const heads = await this.heads.validAt(nodes, points);
    if (points.every((point) => point?.snapshot)) return heads;
    // Unless both points are snapshots, also require that the live entry matches the newest revision. A mismatch may
    // mean that there was a later change whose record is lost (I18).
    const same = new Set((await untouchedAmong(parts.volume, heads, this.walk.isLive)).keys());
    // `untouchedAmong` compares ctimes, which are recorded only for captured files. For files that the service wrote,
    // use the slower `peekAll`, which returns the revision that a live file corresponds to.
    const written = nodes.filter((node) => node.live && !same.has(node) && heads.get(node)?.sha256.length);
    const lives = await parts.files.peekAll(written.map(pathOf)).catch(() => []);
    for (const [at, node] of written.entries()) if (lives[at]?.revision === heads.get(node)?.revision) same.add(node);
    return same;
  }

  private async statesOf(nodes: readonly PathNode[], point: Point | undefined): Promise<(PastState | undefined)[]> {
    if (nodes.length === 0) return [];
    const paths = nodes.map(pathOf);
    const states = (await new PastTree(this.parts, point, false).of(paths)).map(pastStateOf);
    for (const [at, node] of nodes.entries()) {
      const own = states[at];
      const isDirectory = isEntry(own) && own.file.type === "directory";
      if (point && !isDirectory && hasEntries(node, this.reader))
        states[at] = await new PastListing(this.parts, this.walk, point, this.reader, 0, this.heads).stateOf(node);
      // Treat pipes, sockets and devices as absent. The history never has them, so they would always differ.
      if (isEntry(own) ? own.file.type === "other" : node.live === "other" && !own?.error) states[at] = undefined;
    }
    return states;
  }

  async compare(
    path: string,
    base: PastState | undefined,
    target: PastState | undefined,
  ): Promise<TreeDifference | undefined> {
    const sides = { path, base: isEntry(base) ? base : undefined, target: isEntry(target) ? target : undefined };
    const isDirectory = [base, target].every((each) => !each || (isEntry(each) && each.file.type === "directory"));
    if (isDirectory && !(await this.scope.showsDirectory(path))) return undefined;
    const unknown = [base, target].find((each) => each && !isEntry(each));
    if (unknown && !isEntry(unknown)) return { ...sides, kind: "UNKNOWN", why: unknown.why };
    if (!sides.base || !sides.target)
      return base || target ? { ...sides, kind: base ? "DELETED" : "ADDED" } : undefined;
    try {
      const kind = await this.kindOf(sides.base, sides.target);
      return kind && { ...sides, kind };
    } catch (error) {
      // The file changed during the read, as a growing log does, but the sizes already prove a difference.
      if (error instanceof OvertakenReadError && sides.base.file.sizeBytes !== sides.target.file.sizeBytes)
        return { ...sides, kind: "MODIFIED" };
      return { ...sides, kind: "UNKNOWN", why: whyUnread(error) };
    }
  }

  private async kindOf(base: PastEntry, target: PastEntry): Promise<TreeDifference["kind"] | undefined> {
    if (base.file.type !== target.file.type) return "TYPE";
    if (base.file.type === "directory") return haveOtherRights(base, target) ? "ATTRIBUTES" : undefined;
    const { revision } = base.file;
    const isSame = revision > 0 ? revision === target.file.revision : base.stamp && base.stamp === target.stamp;
    if (isSame && base.path === target.path) return undefined;
    const older = await sideOf(this.parts, base);
    const newer = await sideOf(this.parts, target);
    if (older.sizeBytes !== newer.sizeBytes || !sameBytes(await older.sha256(), await newer.sha256()))
      return "MODIFIED";
    return sameMetadata(older, newer) ? undefined : "ATTRIBUTES";
  }
}

/**
 * Whether two directories differ in mode, owner, ACLs or attributes. Anything that one side did not record is ignored.
 */
function haveOtherRights({ directory: older }: PastEntry, { directory: newer }: PastEntry): boolean {
  if (!older || !newer) return false;
  const before = rightsOf(older.rights);
  const after = rightsOf(newer.rights);
  return older.mode !== newer.mode || Boolean(before && after && !sameDirectoryRights(before, after));
}
