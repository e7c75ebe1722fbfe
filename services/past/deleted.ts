import { PathNotFoundError } from "../errors/index.js";
import { locatedChangeOf } from "../history/store/tree-reader.js";
import { BATCH, rebatched } from "../model/async/batches.js";
import { allOf } from "../model/async/each.js";
import type { RevisionInfo } from "../model/file-info.js";
import { typeOfContent } from "../model/link.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { Head } from "../storage/protocol/heads.js";
import type { EntryType } from "../volume/volume.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { isObstacle, type PathNode, type WalkObstacle } from "./directory-merge.js";
import { FoundDirectories } from "./found-directories.js";
import { PackedHeads } from "./packed-heads.js";
import { ignoreUnknown } from "./past-tree.js";
import { positionIn, type TreeWalk } from "./tree-walk.js";

/**
 * The most paths that are walked in one batch. The last readable path of each batch is yielded even if it is not
 * deleted, so that the caller has a cursor at which to end a page.
 */
const WALKED_MAX = 256;

export interface DeletedPath {
  readonly type: EntryType;
  /** The newest kept revision with content. */
  readonly last: RevisionInfo | undefined;
  /** Undefined when no revision records the deletion. */
  readonly deletion: RevisionInfo | undefined;
}

/** A scanned path that the caller may read. It can serve as the cursor of a page, even if it is not deleted. */
export interface ScannedPath {
  readonly path: FilePath;
  readonly deleted: DeletedPath | undefined;
}

/**
 * Finds the deleted paths of a tree: those that have revisions but no entry in the live tree. It compares the names in
 * the history with the names on disk, and reads records only for the missing ones. So it also finds deletions by other
 * programs, which no revision records.
 */
export class DeletedPaths {
  constructor(
    private readonly parts: PastDependencies,
    private readonly walk: TreeWalk,
    private readonly reader: Reader,
  ) {}

  /** Resumes after the path `after`. A summary gets the paths in any order, and less of each: see `removalsAmong`. */
  async *scan(isRecursive: boolean, after: FilePath | undefined, isSummary = false): AsyncGenerator<ScannedPath> {
    const heads = new PackedHeads(this.parts);
    if (isSummary) await heads.prepare([undefined]);
    const top = await this.walk.nodeAt(this.walk.tree);
    // A path that once was a directory may have been a file or a link afterwards.
    if (!top.hasBelow || (!top.live && after === undefined)) {
      const [own] = await this.probeOne(this.readable([top]));
      if (!top.hasBelow && !top.live && !own?.deleted) throw new PathNotFoundError({ path: top.path });
      if (own && own.deleted?.type !== "directory") yield own;
    }
    if (!top.hasBelow) return;
    const isAtStart = after === undefined || after === top.path;
    const position = isAtStart ? [] : positionIn(top.path, Buffer.from(isRecursive ? `${after}/` : after));
    const runs = this.walk.below(top, position, ({ hasBelow }) => isRecursive && hasBelow);
    for await (const walked of rebatched(runs, WALKED_MAX)) {
      const nodes = this.readable(walked).filter(({ live }, at, all) => !live || at === all.length - 1);
      const removals = isSummary ? await this.removalsAmong(nodes, heads) : undefined;
      yield* removals?.values() ?? [];
      for await (const batch of rebatched([nodes.filter(({ path }) => !removals?.has(path))], BATCH)) {
        this.reader.signal.throwIfAborted();
        yield* await this.probeOne(batch);
      }
    }
  }

  private readable(found: readonly (PathNode | WalkObstacle)[]): PathNode[] {
    return found.filter((each): each is PathNode => !isObstacle(each) && this.reader.rights.mayRead(each.path));
  }

  private async probeOne(nodes: readonly PathNode[]): Promise<ScannedPath[]> {
    const gone = nodes.flatMap(({ path, live }) => (live ? [] : (path as FilePath)));
    // If the batch read fails, each path reads its own records below.
    const changes = await this.parts.revisions.newestOf(gone, ({ change }) => !change.content).catch(() => undefined);
    // Stat the missing paths again: a file may have been created since the walk listed its directory.
    const lives = await new FoundDirectories(this.parts).entriesAt(gone).catch(ignoreUnknown);
    const probes = nodes.map(async ({ path: name, live, hasBelow }) => {
      const path = name as FilePath;
      if (live || lives?.get(path)) return { path, deleted: undefined };
      // If the records of a path are damaged, list the path without details, so that the scan goes on. The user gets
      // the error when reading that path's revisions.
      const deleted = await this.deletedAt(path, hasBelow, changes?.get(path)).catch((error: unknown): DeletedPath => {
        ignoreUnknown(error);
        return { type: hasBelow ? "directory" : "file", last: undefined, deletion: undefined };
      });
      return { path, deleted };
    });
    return await allOf(probes);
  }

  /**
   * The removals by the service among `nodes`, without `last`. One decoded record of each operation stands for all its
   * paths, so a `deletion` has the right time and cause, but not the right path.
   */
  private async removalsAmong(nodes: readonly PathNode[], heads: PackedHeads): Promise<Map<string, ScannedPath>> {
    const gone = nodes.flatMap((node) => (!node.live && node.row ? { ...node, hasBelow: false } : []));
    const packed = [...(await heads.validAt(gone, [undefined])).values()];
    const deletions = new Map<OperationId, RevisionInfo>();
    const removals = new Map<string, ScannedPath>();
    await this.parts.archive.reader().map(packed, (head, lookup) => {
      const { path, operation } = head;
      const stored = lookup.find(head);
      if (!stored?.isOwnRemoval) return;
      if (!deletions.has(operation)) deletions.set(operation, revisionsOf(path, locatedChangeOf(stored.decode()))[0]!);
      const type = stored.isDirectory ? "directory" : "file";
      removals.set(path, { path, deleted: { type, last: undefined, deletion: deletions.get(operation) } });
    });
    return removals;
  }

  private async deletedAt(path: FilePath, hasBelow: boolean, newest: Head[] = []): Promise<DeletedPath | undefined> {
    const head = newest[0] ?? (await this.parts.revisions.head(path));
    if (!head && !hasBelow) return undefined;
    let deletion: RevisionInfo | undefined;
    for await (const info of head ? this.parts.revisions.backFrom(path, [head, ...newest.slice(1)]) : []) {
      const { content, kind } = info;
      if (content) return { type: typeOfContent(content), last: info, deletion };
      const isMade = kind === "MAKE_DIRECTORY" || kind === "LOST";
      if (info.revision === head?.change.revision && !isMade) deletion = info;
      if (changeOf(info.record, path)?.kind.endsWith("_DIRECTORY"))
        return { type: "directory", last: undefined, deletion };
    }
    return { type: hasBelow ? "directory" : "file", last: undefined, deletion };
  }
}
