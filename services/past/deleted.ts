import { PathNotFoundError } from "../errors/index.js";
import { BATCH, rebatched } from "../model/batches.js";
import { allOf } from "../model/each.js";
import type { RevisionInfo } from "../model/file-info.js";
import { typeOfContent } from "../model/link.js";
import type { FilePath } from "../model/path.js";
import { changeOf } from "../model/record.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { Head } from "../storage/protocol/heads.js";
import type { EntryType } from "../volume/volume.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { isObstacle, type Node, type WalkObstacle } from "./directory-merge.js";
import { FoundDirectories } from "./found-directories.js";
import { ignoreUnknown } from "./past-tree.js";
import { positionIn, type TreeWalk } from "./tree-walk.js";

/** The scan yields a position at least once per this many readable paths, so a page can end even if none is deleted. */
const WALKED_MAX = 256;

export interface Deleted {
  readonly type: EntryType;
  /** The newest kept revision with content. */
  readonly last: RevisionInfo | undefined;
  /** Undefined when no revision records the deletion. */
  readonly deletion: RevisionInfo | undefined;
}

/** A scanned path that the caller may read. It can serve as the cursor of a page, even if it is not deleted. */
export interface ScannedPath {
  readonly path: FilePath;
  readonly deleted: Deleted | undefined;
}

/**
 * Finds the paths that have a history and no live entry. It compares names, so it reads records only of what is gone,
 * and also finds what another program has deleted.
 */
export class DeletedPaths {
  constructor(
    private readonly parts: PastDependencies,
    private readonly walk: TreeWalk,
    private readonly reader: Reader,
  ) {}

  /** Resumes after the path `after`. */
  async *scan(isRecursive: boolean, after: FilePath | undefined): AsyncGenerator<ScannedPath> {
    const top = await this.walk.nodeAt(this.walk.tree);
    if (!top.hasBelow) {
      const [own] = await this.probeOne(this.readable([top]));
      if (!top.live && !own?.deleted) throw new PathNotFoundError({ path: top.path });
      if (own && own.deleted?.type !== "directory") yield own;
      return;
    }
    const position = after === undefined ? [] : positionIn(top.path, Buffer.from(isRecursive ? `${after}/` : after));
    const runs = this.walk.below(top, position, ({ hasBelow }) => isRecursive && hasBelow);
    for await (const walked of rebatched(runs, WALKED_MAX)) {
      const nodes = this.readable(walked).filter(({ live }, at, all) => !live || at === all.length - 1);
      for await (const batch of rebatched([nodes], BATCH)) yield* await this.probeOne(batch);
    }
  }

  private readable(found: readonly (Node | WalkObstacle)[]): Node[] {
    return found.filter((each): each is Node => !isObstacle(each) && this.reader.rights.mayRead(each.path));
  }

  private async probeOne(nodes: readonly Node[]): Promise<ScannedPath[]> {
    const gone = nodes.flatMap(({ path, live }) => (live ? [] : (path as FilePath)));
    // If the batch read fails, each path reads its own records below.
    const changes = await this.newestChanges(gone).catch(() => undefined);
    // A file may have been made since its directory was read.
    const lives = await new FoundDirectories(this.parts).entriesAt(gone).catch(ignoreUnknown);
    const probes = nodes.map(async ({ path: name, live, hasBelow }) => {
      const path = name as FilePath;
      if (live || lives?.get(path)) return { path, deleted: undefined };
      // Damage to the records of one path must not hide the others. A read of its revisions names the damage.
      const deleted = await this.deletedAt(path, hasBelow, changes?.get(path)).catch((error: unknown): Deleted => {
        ignoreUnknown(error);
        return { type: hasBelow ? "directory" : "file", last: undefined, deletion: undefined };
      });
      return { path, deleted };
    });
    return await allOf(probes);
  }

  /** The head of each path and, if that is a deletion, the change before it. An answer may be missing. */
  private async newestChanges(paths: readonly FilePath[]): Promise<Map<FilePath, Head[]>> {
    const { revisions } = this.parts;
    const heads = paths.length > 0 ? (await revisions.headsOf(paths)).filter((head) => head !== undefined) : [];
    const changes = new Map(heads.map((head) => [head.change.path, [head]]));
    const deletions = heads.map(({ change }) => change).filter(({ content, baseRevision }) => !content && baseRevision);
    for (const [at, base] of (deletions.length > 0 ? await revisions.basesOf(deletions) : []).entries())
      if (base?.change.revision === deletions[at]!.baseRevision) changes.get(base.change.path)?.push(base);
    return changes;
  }

  private async *back(path: FilePath, head: Head | undefined, base: Head | undefined): AsyncGenerator<RevisionInfo> {
    if (head && base) yield* revisionsOf(path, head).reverse();
    yield* this.parts.revisions.back(path, base ?? head);
  }

  private async deletedAt(
    path: FilePath,
    hasBelow: boolean,
    [newest, base]: Head[] = [],
  ): Promise<Deleted | undefined> {
    const head = newest ?? (await this.parts.revisions.head(path));
    if (!head && !hasBelow) return undefined;
    let deletion: RevisionInfo | undefined;
    for await (const info of this.back(path, head, base)) {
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
