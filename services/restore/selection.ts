import { ArgumentInvalidError } from "../errors/index.js";
import { allOf } from "../model/each.js";
import type { FileInfo } from "../model/file-info.js";
import { type FilePath, problemOfPath } from "../model/path.js";
import type { Files } from "../read/query/files.js";
import type { Listing } from "../read/query/listing.js";
import { recentPast } from "../read/query/recent-past.js";
import { RevisionRemovedError } from "../read/query/removed.js";
import type { Revisions } from "../read/query/revisions.js";
import { type Point, type Then, Timeline } from "../read/query/timeline.js";
import { isDamage, outsideSinceMs } from "../storage/protocol/heads.js";
import { batchesOf, inBatches, mapBatches } from "./batches.js";
import { directoryThen } from "./directory.js";
import type { ManagedPaths } from "./managed-paths.js";
import type { RestoreRequest } from "./request.js";
import type { Selected, SourceRevision } from "./selected.js";
import { TreeGlobs } from "./tree-globs.js";

function sourceOf(then: Then, point: Point): SourceRevision | undefined {
  const { revision } = then;
  if (!revision?.content) return directoryThen(then, point, false);
  const { path, revision: number, timeMs, sizeBytes, mode, sha256, mtimeNs, operation } = revision;
  // The digest is copied: a view into the record's buffer would keep the whole record in memory.
  return {
    type: "file",
    path,
    revision: number,
    timeMs,
    sizeBytes,
    mode,
    mtimeNs,
    operation,
    sha256: sha256 && new Uint8Array(sha256),
  };
}

/** Finds the files that a restore has to change, and what each held at the point. */
export class Selection {
  private readonly globs: TreeGlobs;
  private point!: Point;
  /** The paths that have revisions; only with `deleteExtra`. */
  private readonly known = new Set<FilePath>();

  constructor(
    private readonly managed: ManagedPaths,
    private readonly files: Files,
    private readonly listing: Listing,
    private readonly revisions: Revisions,
    private readonly request: Omit<RestoreRequest, "overwrite">,
    private readonly timeline = new Timeline(revisions),
    private readonly pointOf = async (): Promise<Point> => ({ timeMs: request.asOfMs, askedMs: Date.now() }),
  ) {
    this.globs = new TreeGlobs(request.include, request.exclude);
  }

  /** Yields batches. `onPath` is called for each path that is looked at, and may throw to end the search. */
  async *run(onPath?: () => void): AsyncGenerator<Selected[]> {
    const { request } = this;
    this.point = await this.pointOf();
    if (!request.tree) {
      const selected = await this.single(request.path as FilePath, (request.target || request.path) as FilePath);
      if (selected) yield [selected];
      return;
    }
    yield* mapBatches(batchesOf(this.managed.within(request.path)), (paths) => this.selectAll(paths, onPath));
    if (request.deleteExtra) yield* this.unmanaged();
  }

  /** The directory `path` at the point, when a restored file lay in it; undefined when not known. */
  async directoryAt(path: FilePath): Promise<SourceRevision | undefined> {
    const then = await this.timeline.at(path, this.point).catch(ignoreUnknown);
    return then && directoryThen(then, this.point, true);
  }

  private async single(path: FilePath, target: FilePath): Promise<Selected | undefined> {
    const then = await this.timeline.at(path, this.point);
    const selected = this.brought(target, then);
    if (selected || then.revision || then.next) return selected;
    // The service never changed this file. `Comparison` compares its times with the point.
    const isThere = target === path && (await this.files.peek(path))?.type === "file";
    return isThere ? { target, source: undefined, isLeft: true } : undefined;
  }

  private async selectAll(all: readonly FilePath[], onPath?: () => void): Promise<(Selected | undefined)[]> {
    const paths: FilePath[] = [];
    const targets: FilePath[] = [];
    for (const path of all) {
      onPath?.();
      if (this.request.deleteExtra) this.known.add(path);
      const target = this.targetOf(path);
      if (target === undefined) continue;
      paths.push(path);
      targets.push(target);
    }
    // After a failure each path goes back by itself, so that damage fails only the files that it concerns.
    const thens = await recentPast(this.revisions, paths, this.point).catch(() => []);
    return await allOf(paths.map((path, at) => this.select(path, targets[at] as FilePath, thens[at])));
  }

  /** What `path` should become; undefined when it stays as it is. */
  private async select(path: FilePath, target: FilePath, known: Then | undefined): Promise<Selected | undefined> {
    try {
      const then = known ?? (await this.timeline.at(path, this.point));
      const selected = this.brought(target, then);
      const what = selected && target !== path && problemOfPath(target);
      if (what)
        return {
          ...selected,
          problem: new ArgumentInvalidError({ field: "target_path", problem: `leads to a path that ${what}` }),
        };
      if (selected || !this.request.deleteExtra) return selected;
      const live = await this.files.peek(path);
      // After a recorded delete, another program may have made the file before the point.
      const isLeft = !then.next && live?.externallyChanged === true;
      return live?.type === "file" ? { target, source: undefined, isLeft } : undefined;
    } catch (problem) {
      // A damaged or removed record fails this one file and not the whole restore.
      if (isUnknown(problem)) return { target, source: undefined, problem };
      throw problem;
    }
  }

  /** What the path held at the point, or may have held; undefined when it held nothing. */
  private brought(target: FilePath, then: Then): Selected | undefined {
    const source = sourceOf(then, this.point);
    const { next, undated } = then;
    const note =
      undated &&
      `Revision ${undated.revision} has an impossible date, so it may have been there at that point already; look at it, too.`;
    if (source) return { target, source, ...(note && { note }) };
    // The file may have existed then: the service found it later, made by another program, or its date is impossible.
    const isLeft = undated?.content !== undefined || next?.kind === "EXTERNAL";
    return isLeft ? { target, source: undefined, isLeft, oldest: next?.revision, ...(note && { note }) } : undefined;
  }

  /**
   * Yields live files that the service never changed and that have changed since the point. It is not known whether
   * they existed then: a log file grows, and an editor replaces an old file by a new one. So they are left and
   * reported.
   */
  private async *unmanaged(): AsyncGenerator<Selected[]> {
    const { path: tree, asOfMs } = this.request;
    if (tree !== "" && (await this.files.peek(tree))?.type !== "directory") return;
    yield* inBatches(this.listing.walk(tree, true, ""), async (path) => {
      if (this.known.has(path) || !this.targetOf(path)) return undefined;
      const live = await this.files.peek(path).catch(ignoreUnknown);
      if (live?.type !== "file" || sinceMs(live) <= asOfMs) return undefined;
      return (await this.revisions.head(path)) ? undefined : { target: path, source: undefined, isLeft: true };
    });
  }

  /** Where `path` is restored to; undefined when the globs leave it out. */
  private targetOf(path: FilePath): FilePath | undefined {
    const { path: tree, include, target = tree } = this.request;
    // The path of the tree may have been a file at the point. It has no relative name for the globs.
    if (path === tree) return include.length === 0 && target !== "" ? target : undefined;
    const relative = tree === "" ? path : path.slice(tree.length + 1);
    if (!this.globs.select(relative)) return undefined;
    return (target === "" ? relative : `${target}/${relative}`) as FilePath;
  }
}

/** When a file that the service never changed got its present content. */
const sinceMs = ({ inode = 0n, mtimeNs, ctimeNs = mtimeNs }: FileInfo): number =>
  outsideSinceMs({ inode, mtimeNs, ctimeNs }, undefined);

const isUnknown = (error: unknown): boolean => isDamage(error) || error instanceof RevisionRemovedError;

/** Passes over a path with a damaged or removed record: its mode is unknown, and it has a history, so it is not unmanaged. */
export function ignoreUnknown(error: unknown): undefined {
  if (!isUnknown(error)) throw error;
  return undefined;
}
