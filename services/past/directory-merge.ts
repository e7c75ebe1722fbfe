/**
 * Merges two listings of one directory: the entries on disk now (live), and the entries that have revisions in the
 * history. A walk of a past state needs both, since a file may have been deleted, or may never have been recorded.
 */
import { type HeadRow, headKeyOf } from "../history/heads/entry.js";
import { byText, yieldIfDue } from "../model/async/event-loop.js";
import { byBytes, type FilePath } from "../model/paths/path.js";
import type { EntryType } from "../volume/volume.js";
import type { KnownEntry } from "./known-paths.js";

/** A path that is live, has revisions, or lies above one that has. */
export interface PathNode {
  readonly path: FilePath | "";
  /** The type of the live entry; undefined for none, and in a walk without the live tree. */
  readonly live: EntryType | undefined;
  /** Whether a path below it has revisions. */
  readonly hasBelow: boolean;
  /** Whether the path itself may have revisions. */
  readonly isManaged: boolean;
  /**
   * The path's row in the head tables, if the walk has read it. Those tables list each path's newest compacted
   * revision.
   */
  readonly row?: HeadRow | undefined;
  /** A directory above it could not be listed, so an unset `live` proves nothing. */
  readonly isUnlisted?: boolean;
}

/** A part of the tree that no walk can enter. */
export interface WalkObstacle {
  /** For display only: it need not be a valid path. */
  readonly path: string;
  /** The reason, as the second part of the message `<path> <why>`. */
  readonly why: string;
  /**
   * For an entry whose name is not valid: the raw bytes of its path. Undefined for a directory that cannot be listed.
   */
  readonly bytes?: Buffer;
  /** Set if a failure is the cause. */
  readonly error?: unknown;
}

export const isObstacle = (found: PathNode | WalkObstacle): found is WalkObstacle => "why" in found;

/** Compares paths component by component, so that a directory's descendants come right after it, as in a listing. */
export const byComponents = (left: string, right: string): number =>
  byBytes(left.replaceAll("/", "\0"), right.replaceAll("/", "\0"));

/** Whether anything may lie below the path, on disk or in the history. */
export const isParent = ({ live, hasBelow }: PathNode): boolean => hasBelow || live === "directory";

export const pathOf = ({ path }: Pick<PathNode, "path">): FilePath => path as FilePath;

export const liveNode = (path: FilePath, live: EntryType): PathNode => ({
  path,
  live,
  hasBelow: false,
  isManaged: false,
  row: undefined,
});

/**
 * A merge join of two streams of batches, each sorted by name. The live directory is read first. Neither input is
 * advanced until the caller has consumed all that could be merged.
 */
export async function* mergeDirectory(
  lives: AsyncIterator<readonly (PathNode | WalkObstacle)[]> | undefined,
  knowns: AsyncIterator<readonly KnownEntry[]> | undefined,
): AsyncGenerator<(PathNode | WalkObstacle)[]> {
  const live = new Cursor(lives);
  const known = new Cursor(knowns);
  for (;;) {
    await live.fill();
    await known.fill();
    const run: (PathNode | WalkObstacle)[] = [];
    while (!live.needsFill && !known.needsFill && (live.item || known.item)) {
      const order = !live.item ? 1 : !known.item ? -1 : compare(live.item, known.item);
      const found = order <= 0 ? live.take() : undefined;
      run.push(order >= 0 ? joined(found, known.take()) : found!);
    }
    if (run.length === 0) return;
    yield run;
    await yieldIfDue();
  }
}

const compare = ({ path }: PathNode | WalkObstacle, known: KnownEntry): number =>
  path === known.path ? 0 : byText(headKeyOf(path), known.key);

function joined(found: PathNode | WalkObstacle | undefined, { path, hasBelow, isManaged, row }: KnownEntry): PathNode {
  return { path, live: found && !isObstacle(found) ? found.live : undefined, hasBelow, isManaged, row };
}

class Cursor<Item> {
  private run: readonly Item[] = [];
  private at = 0;

  constructor(private source: AsyncIterator<readonly Item[]> | undefined) {}

  get item(): Item | undefined {
    return this.run[this.at];
  }

  get needsFill(): boolean {
    return this.at === this.run.length && this.source !== undefined;
  }

  take(): Item {
    return this.run[this.at++]!;
  }

  async fill(): Promise<void> {
    while (this.needsFill) {
      const next = await this.source!.next();
      if (next.done) this.source = undefined;
      this.run = next.done ? [] : next.value;
      this.at = 0;
    }
  }
}
