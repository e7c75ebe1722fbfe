import { PathNotFoundError } from "../errors/index.js";
import { BATCH } from "../model/batches.js";
import { allOf, batchesOf } from "../model/each.js";
import type { RevisionInfo } from "../model/file-info.js";
import { typeOfContent } from "../model/link.js";
import type { FilePath } from "../model/path.js";
import { changeOf } from "../model/record.js";
import type { EntryType } from "../volume/volume.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { ignoreUnknown } from "./past-tree.js";
import { isObstacle, type Node, type Obstacle, placeIn, type TreeWalk } from "./tree-walk.js";

export interface Deleted {
  readonly type: EntryType;
  /** The newest kept revision with content. */
  readonly last: RevisionInfo | undefined;
  /** Undefined when no revision records the deletion. */
  readonly deletion: RevisionInfo | undefined;
}

/** A path that the caller may read and that was looked at, so that a page may end behind it. */
export interface Looked {
  readonly path: FilePath;
  readonly deleted: Deleted | undefined;
}

/**
 * Finds the paths that have a history and no live entry. It compares names, so it reads records only of what is gone, and
 * also finds what another program has deleted.
 */
export class DeletedPaths {
  constructor(
    private readonly parts: PastDependencies,
    private readonly walk: TreeWalk,
    private readonly reader: Reader,
  ) {}

  /** Goes on behind the path `after`. */
  async *looks(isRecursive: boolean, after: FilePath | undefined): AsyncGenerator<Looked> {
    const top = await this.walk.nodeAt(this.walk.tree);
    if (!top.hasBelow) {
      const [own] = await this.lookAt([top]);
      if (!top.live && !own?.deleted) throw new PathNotFoundError({ path: top.path });
      if (own && own.deleted?.type !== "directory") yield own;
      return;
    }
    const place = after === undefined ? [] : placeIn(top.path, Buffer.from(isRecursive ? `${after}/` : after));
    for await (const batch of batchesOf(this.below(top, place, isRecursive), BATCH)) yield* await this.lookAt(batch);
  }

  /** Enters only the directories in which history knows something. */
  private async *below(
    directory: Node,
    place: readonly Buffer[] | undefined,
    isRecursive: boolean,
  ): AsyncGenerator<Node> {
    for await (const { found, inside } of this.walk.children(directory, place)) {
      if (isObstacle(found)) continue;
      if (!inside) yield found;
      if (isRecursive && found.hasBelow && this.walk.hasEntries(found)) yield* this.below(found, inside, true);
    }
  }

  private async lookAt(batch: readonly (Node | Obstacle)[]): Promise<Looked[]> {
    const nodes = batch.filter((each): each is Node => !isObstacle(each) && this.reader.rights.mayRead(each.path));
    const looks = nodes.map(async (node) => {
      const path = node.path as FilePath;
      if (node.live) return { path, deleted: undefined };
      // Damage to the records of one path must not hide the others. A read of its revisions names the damage.
      const deleted = await this.deletedAt(path, node.hasBelow).catch((error: unknown): Deleted => {
        ignoreUnknown(error);
        return { type: node.hasBelow ? "directory" : "file", last: undefined, deletion: undefined };
      });
      return { path, deleted };
    });
    return await allOf(looks);
  }

  private async deletedAt(path: FilePath, hasBelow: boolean): Promise<Deleted | undefined> {
    const { revisions, files } = this.parts;
    const head = await revisions.head(path);
    // The file may have been made since its directory was read.
    if ((!head && !hasBelow) || (await files.peekAnyway(path))) return undefined;
    let deletion: RevisionInfo | undefined;
    for await (const info of revisions.back(path, head)) {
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
