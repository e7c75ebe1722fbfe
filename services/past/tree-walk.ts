import { isUtf8 } from "node:buffer";
import { PathNotFoundError, PathNotPlainError } from "../errors/index.js";
import { keyOf } from "../history/heads/entry.js";
import { byText, yieldIfDue } from "../model/event-loop.js";
import { baseNameOf, type FilePath, isReserved, problemOfPath } from "../model/path.js";
import { isWhole } from "../model/snapshot.js";
import { isLeftOut, type LeftOut, type ListedPath } from "../read/query/listing.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { Point } from "../read/query/timeline.js";
import type { TreeGlobs } from "../read/query/tree-globs.js";
import { isDenied } from "../volume/denied.js";
import type { EntryType } from "../volume/volume.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { KnownPaths } from "./known-paths.js";
import { isWholeAt } from "./lacking.js";
import { statOf } from "./live-stats.js";
import { packedPaths } from "./snapshot-states.js";

const NO_NAME = Buffer.alloc(0);

/** A path that is live, has revisions, or lies above one that has. */
export interface Node {
  readonly path: FilePath | "";
  /** The type of the live entry; undefined for none, and in a walk without the live tree. */
  readonly live: EntryType | undefined;
  /** Whether a path below it has revisions. */
  readonly hasBelow: boolean;
}

/** A part of the live tree that no walk can enter. */
export interface Obstacle {
  /** For people. */
  readonly path: string;
  /** Follows the path in a sentence. */
  readonly why: string;
  /** The bytes of the path of an entry whose name is not valid; undefined for a directory that cannot be listed. */
  readonly bytes?: Buffer;
}

export const isObstacle = (found: Node | Obstacle): found is Obstacle => "why" in found;

/** An entry of a directory. `inside` is set for the one in which the page before has ended: it has the rest of that place. */
export interface Child {
  readonly found: Node | Obstacle;
  readonly inside?: readonly Buffer[];
}

/**
 * Walks the live tree beside the paths that have revisions, in the order of listings. It holds only the directories above
 * its place in memory, and passes over those in which the caller may read nothing.
 */
export class TreeWalk {
  private readonly known: KnownPaths | undefined;
  private readonly scopes: readonly TreeGlobs[];
  private readonly isLive: boolean;

  constructor(
    private readonly parts: PastDependencies,
    readonly tree: FilePath | "",
    /** The points that the walk is for; undefined is the live tree. It leaves out what a snapshot excludes. Without any,
     * it walks only the live tree. */
    points: readonly (Point | undefined)[],
    private readonly reader: Reader,
    /** As in `Listing.page`. */
    private readonly listingId?: string,
  ) {
    const isPacked = points.every((point) => isWhole(point?.snapshot));
    const paths = isPacked ? packedPaths(parts.archive) : parts.managed;
    this.known = points.length > 0 ? new KnownPaths(paths, tree) : undefined;
    this.scopes = points.flatMap((point) => (point?.snapshot?.exclude.length ? globsOf(point.snapshot) : []));
    this.isLive = points.length === 0 || points.some((point) => !isWholeAt(point));
  }

  /** The node of the tree itself, or of a path in it. */
  async nodeAt(path: FilePath | ""): Promise<Node> {
    if (path === "") return { path, live: this.isLive ? "directory" : undefined, hasBelow: true };
    const stat = this.isLive ? await statOf(this.parts.volume, path) : undefined;
    return { path, live: stat?.type, hasBelow: (await this.known?.hasBelow(path)) ?? false };
  }

  /** Whether the caller may see anything below `node`. */
  hasEntries({ path, live, hasBelow }: Node): boolean {
    return (hasBelow || live === "directory") && this.reader.rights.mayReadIn(path);
  }

  /** All below `directory`, each directory right before its entries. `place` is as in `children`. */
  async *below(directory: Node, place: readonly Buffer[] = []): AsyncGenerator<Node | Obstacle> {
    for await (const { found, inside } of this.children(directory, place)) {
      if (!inside) yield found;
      if (!isObstacle(found) && this.hasEntries(found)) yield* this.below(found, inside);
    }
  }

  /** The entries of `directory` behind a place, which is given by the names that lead there. */
  async *children(directory: Node, [after = NO_NAME, ...inside]: readonly Buffer[] = []): AsyncGenerator<Child> {
    const prefix = directory.path === "" ? "" : `${directory.path}/`;
    const first = `${prefix}${after}` as FilePath;
    if (inside.length > 0 && isUtf8(after) && !problemOfPath(first) && (await this.selects(first, true)))
      yield { found: await this.nodeAt(first), inside };
    const lives = this.liveIn(directory, Buffer.concat([Buffer.from(prefix), after]));
    const knowns = directory.hasBelow ? this.known?.namesIn(directory.path, after) : undefined;
    let [live, known] = [(await lives.next()).value, (await knowns?.next())?.value];
    while (live || known) {
      await yieldIfDue();
      this.reader.signal.throwIfAborted();
      const order = !live ? 1 : !known ? -1 : byText(live.key, keyOf(known.name));
      let found: Node | Obstacle = live?.found as Node | Obstacle;
      if (order >= 0) {
        const type = order === 0 && !isObstacle(found) ? found.live : undefined;
        found = { path: (prefix + known.name) as FilePath, live: type, hasBelow: known.hasBelow };
      }
      if (isObstacle(found) || this.scopes.length === 0 || (await this.selects(found.path, isDirectory(found))))
        yield { found };
      if (order <= 0) live = (await lives.next()).value;
      if (order >= 0) known = (await knowns?.next())?.value;
    }
  }

  private async *liveIn({ path, live }: Node, after: Buffer): AsyncGenerator<{ key: string; found: Node | Obstacle }> {
    if (live !== "directory") return;
    try {
      for await (const each of this.parts.listing.entriesBelow(path, false, after, this.listingId))
        if (!isLeftOut(each)) yield { key: keyOf(baseNameOf(each.path)), found: nodeOf(each) };
        else if (await this.shows(each)) yield { key: Buffer.from(each.name).toString("latin1"), found: unnamed(each) };
    } catch (error) {
      // It has gone meanwhile.
      if (error instanceof PathNotFoundError || error instanceof PathNotPlainError) return;
      if (!isDenied(error)) throw error;
      const why = "is a directory that the service may not list";
      if (this.reader.rights.mayRead(path)) yield { key: "", found: { path, why } };
    }
  }

  private async shows({ directory, name }: LeftOut): Promise<boolean> {
    const text = Buffer.from(name).toString();
    // Snapshots and the like belong to the file system.
    if (isReserved(text) || !this.reader.rights.mayReadUnnamed(directory)) return false;
    return await this.selects(directory === "" ? text : `${directory}/${text}`);
  }

  private async selects(path: string, isDirectory = false): Promise<boolean> {
    for (const scope of this.scopes) if (!(await scope.selects(path, isDirectory))) return false;
    return true;
  }
}

const isDirectory = ({ live, hasBelow }: Node): boolean => hasBelow || live === "directory";

const nodeOf = ({ path, type }: Exclude<ListedPath, LeftOut>): Node => ({ path, live: type, hasBelow: false });

function unnamed({ directory, name, problem }: LeftOut): Obstacle {
  const prefix = directory === "" ? "" : `${directory}/`;
  const bytes = Buffer.concat([Buffer.from(prefix), name]);
  return { path: bytes.toString(), why: `has no history, because its path ${problem}`, bytes };
}

/** The names that lead from `tree` to the path `bytes`. After a slash at its end, the last one is empty. */
export function placeIn(tree: string, bytes: Buffer): Buffer[] {
  const within = tree === "" ? bytes : bytes.subarray(Buffer.byteLength(tree) + 1);
  return within
    .toString("latin1")
    .split("/")
    .map((name) => Buffer.from(name, "latin1"));
}
