import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin, oldSnapshotsMayLack, parentOf } from "../../model/paths/path.js";
import { isObstacle, type PathNode, type WalkObstacle } from "../../past/directory-merge.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { leftOutIn } from "../../past/lacking.js";
import type { PastTree } from "../../past/past-tree.js";
import { scopeWalk } from "../../past/scope-walk.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { Point } from "../../read/query/timeline.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreRequest } from "../request.js";
import type { SelectedPath } from "./selection.js";
import { SPARED, Spared } from "./spared.js";

/**
 * What the source had at the point:
 *
 * - `file`, `directory`: an entry that the restore has selected. A link counts as a file.
 * - `parent`: a directory above such an entry, which has no step of its own.
 * - `unknown`: something that the restore cannot copy. The target keeps what it has there, with all below.
 */
type Held = "file" | "directory" | "parent" | "unknown";

interface Source {
  readonly past: PastTree;
  readonly point: Point;
  /** Whether a purge since the point has erased the path. */
  readonly isErased: ((path: FilePath) => boolean) | undefined;
}

/**
 * Finds what a restore to another path deletes with `deleteExtra`: the live entries of the target that the source did
 * not have at the point. As in a restore in place, what the request or the snapshot excludes stays, and so does what the
 * source may have had.
 */
export class TargetExtras implements Disposable {
  /** By the path in the target. */
  private readonly held: SpillMap<string, Held>;
  private readonly globs: readonly TreeGlobs[];
  private readonly spared: readonly [ofSource: Spared, ofTarget: Spared];
  private leftOut: readonly string[] = [];

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly request: RestoreRequest,
    private readonly target: FilePath,
    private readonly source: Source,
    spill: Spill,
  ) {
    this.held = spill.map();
    this.globs = [new TreeGlobs(request), ...(request.snapshot ? [globsOf(request.snapshot)] : [])];
    this.spared = [new Spared(request), new Spared({ ...request, path: target })];
  }

  /** Call this with all that the restore selects, and then `run`. */
  async note(selected: readonly SelectedPath[]): Promise<void> {
    for (const { target, source, problem } of selected) {
      await this.held.set(target, !source || problem ? "unknown" : hasContent(source.type) ? "file" : "directory");
      for (let above = parentOf(target); above.length >= this.target.length; above = parentOf(above as FilePath))
        if (await this.held.update(above, (held) => held ?? "parent")) break;
    }
  }

  /** Yields the extra entries in batches. Those that must stay have `left`. */
  async *run(directories: FoundDirectories, onPath: () => void): AsyncGenerator<SelectedPath[]> {
    // A mistaken point, or a file that was meant to go into the target, must not empty the target.
    if (!(await this.wasDirectory(onPath))) return;
    this.leftOut = await leftOutIn(this.request.path, this.source.point);
    const walk = scopeWalk(this.dependencies, directories, {
      scope: { path: this.target, tree: true, include: [], exclude: [] },
      ...{ point: undefined, isInPlace: true, leftOut: [], onPath },
      skips: { path: () => false, below: async ({ path }) => !(await this.enters(path)) },
    });
    for await (const run of walk) {
      const batch: SelectedPath[] = [];
      for (const found of run) {
        const extra = await (isObstacle(found) ? this.ofObstacle(found) : this.ofEntry(found));
        if (extra) batch.push(extra);
      }
      if (batch.length > 0) yield batch;
    }
  }

  /** The path in the source that corresponds to one in the target. */
  sourceOf(path: string): FilePath {
    return (this.request.path + path.slice(this.target.length)) as FilePath;
  }

  [Symbol.dispose](): void {
    this.held[Symbol.dispose]();
  }

  private async wasDirectory(onPath: () => void): Promise<boolean> {
    const held = await this.held.get(this.target);
    if (held) return held === "directory" || held === "parent";
    // The globs have selected nothing, so look without them.
    const { path: top } = this.request;
    for await (const batch of this.source.past.within({ path: top, tree: true, include: [], exclude: [] }, onPath))
      for (const { path, held } of batch)
        if (held.is === "content") return path !== top || held.source.type === "directory";
    return false;
  }

  private async ofEntry({ path, live }: PathNode): Promise<SelectedPath | undefined> {
    if (path === this.target || live === "other") return undefined;
    const held = await this.held.get(path);
    // The step of a selected entry replaces what is in its way. A parent has no such step.
    if (held && (held !== "parent" || live === "directory")) return undefined;
    const source = this.sourceOf(path);
    if (!(await this.selects(source)) || (live === "directory" && (await this.excludesAllBelow(source))))
      return undefined;
    const extra = { target: path as FilePath, source: undefined };
    if ((await this.spared[0].has(source)) || (await this.spared[1].has(path))) return { ...extra, left: SPARED };
    const doubt = await this.doubtOf(source);
    return doubt ? { ...extra, left: `${source} may have existed then: ${doubt}. This was left as it is.` } : extra;
  }

  private async ofObstacle({ path, why, error }: WalkObstacle): Promise<SelectedPath | undefined> {
    const { request } = this;
    // An include may match below a directory that cannot be listed, so only the excludes count.
    const excludes = [new TreeGlobs({ ...request, include: [] }), ...this.globs.slice(1)];
    if (!(await this.selects(this.sourceOf(path), excludes))) return undefined;
    const entry = { target: path as FilePath, source: undefined };
    return error ? { ...entry, problem: error } : { ...entry, left: `It ${why}. Nothing was deleted there.` };
  }

  /** A directory that is left in doubt is reported once, and not with all its entries. */
  private async enters(directory: string): Promise<boolean> {
    const source = this.sourceOf(directory);
    const held = await this.held.get(directory);
    if (held === "unknown" || (await this.excludesAllBelow(source))) return false;
    return held !== undefined || !(await this.doubtOf(source)) || !(await this.selects(source));
  }

  /** Why the lack of `path` in the history does not prove that it did not exist. Undefined if it does. */
  private async doubtOf(path: FilePath): Promise<string | undefined> {
    const { past, point, isErased } = this.source;
    if (this.leftOut.some((tree) => isWithin(path, tree))) return "it could not be captured";
    if (point.snapshot && !point.snapshot.hasAllNames && oldSnapshotsMayLack(path))
      return "the snapshot has no such names";
    if (await point.captures?.excludes(path)) return "captures exclude it";
    if (isErased?.(path)) return "a purge has erased it";
    return (await past.hasLostRecords()) ? "the history has lost records through damage" : undefined;
  }

  private async selects(path: string, globs = this.globs): Promise<boolean> {
    for (const each of globs) if (!(await each.selects(path))) return false;
    return true;
  }

  private async excludesAllBelow(path: string): Promise<boolean> {
    for (const each of this.globs) if (await each.excludesAllBelow(path)) return true;
    return false;
  }
}
