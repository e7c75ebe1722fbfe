import { LRUCache } from "lru-cache";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { CapturedState, CapturedTree, CapturedTrees } from "../../model/captured-state.js";
import { isBelow, isWithin, treesAbove } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { globsOf } from "./snapshot-scope.js";
import type { TreeGlobs } from "./tree-globs.js";

/**
 * How many paths the cache of `PointCaptures.of` holds. Readers process paths in batches, and look up each path several
 * times. The cache is large enough that no path is evicted while its batch is in progress.
 */
const REMEMBERED_MAX = 4096;

/**
 * The last complete capture of a tree before a point. A *capture* is a scan that records in the history what other
 * programs have changed. The *point* is the past time that a caller wants to read.
 */
export interface LastCapture extends CapturedState, Omit<CapturedTree, "states"> {
  /** The cutoff for changes by other programs. Only those recorded by this time are part of the state at the point. */
  readonly foundMs: number;
  /** Whether the point refers to this capture itself, and not to some time after it. */
  readonly isAt: boolean;
  /** Whether no capture of the tree has ended since the point. */
  readonly isNewest: boolean;
}

/** Captures by their trees, so that a path finds its own among those of 10,000 trees. */
class DecidingCaptures {
  /** Newest first, as they are added. */
  readonly all: LastCapture[] = [];
  private readonly byTree = new Map<string, { last: LastCapture; globs: TreeGlobs; position: number }[]>();

  add(last: LastCapture): void {
    const entry = { last, globs: globsOf(last), position: this.all.push(last) };
    this.byTree.set(last.path, [...(this.byTree.get(last.path) ?? []), entry]);
  }

  /** Those of `path` and of the trees above it, newest first. */
  above(path: string) {
    const found = [path, ...treesAbove(path)].flatMap((tree) => this.byTree.get(tree) ?? []);
    return found.sort((left, right) => left.position - right.position);
  }
}

/** The complete captures that decide what a tree held at a point in time (docs/internals/captured-states.md). */
export class PointCaptures {
  private readonly remembered = new LRUCache<string, Promise<LastCapture | undefined>>(entriesAtMost(REMEMBERED_MAX));
  /** The captures that determine the state of some path of the tree, newest first. */
  readonly all: readonly LastCapture[];

  private constructor(
    /** The paths of the captured trees at, above and below `tree`. */
    private readonly paths: ReadonlySet<string>,
    private readonly tree: string,
    /**
     * The time of the point. A capture commits in several operations. If the caller named one of them as the point, and
     * that capture completed, this is the time of its last operation, so that the whole capture is included.
     */
    readonly timeMs: number,
    private readonly deciding: DecidingCaptures,
  ) {
    this.all = deciding.all;
  }

  static async at(
    source: CapturedTrees,
    tree: string,
    point: { readonly timeMs: number; readonly operation?: OperationRecord | undefined },
  ): Promise<PointCaptures> {
    const found = point.operation?.changes[0]?.captured ? point.operation : undefined;
    const own = found && stateWith(await source.capturesAbove(found.changes[0]!.path), found);
    const timeMs = Math.max(point.timeMs, own?.timeMs ?? point.timeMs);
    const paths = new Set<string>();
    const lasts: LastCapture[] = [];
    for await (const each of source.capturesAround(tree)) {
      if (!isWithin(each.path, tree) && !isWithin(tree, each.path)) continue;
      paths.add(each.path);
      const last = lastOf(each, timeMs, found !== undefined);
      if (last) lasts.push(last);
    }
    lasts.sort((left, right) => right.foundMs - left.foundMs || right.timeMs - left.timeMs);
    const deciding = new DecidingCaptures();
    for (const last of lasts) {
      const top = isWithin(last.path, tree) ? last.path : tree;
      let isOutdated = false;
      // `top` is the part of the requested tree that `last` covers. Drop `last` if a newer capture also covers `top`.
      // But keep it if it captured a subdirectory that the newer capture's patterns exclude.
      for (const { last: newer, globs } of deciding.above(top))
        isOutdated ||= !isBelow(last.path, newer.path) || (await globs.selects(last.path));
      // `found && !own` means that the point is an operation of a capture without a state of its own, such as an
      // interrupted one. Move the cutoff up to the point, to include what that capture had recorded by then.
      const foundMs = found && !own ? Math.max(last.foundMs, timeMs) : last.foundMs;
      if (!isOutdated) deciding.add({ ...last, foundMs });
      await yieldIfDue();
    }
    return new PointCaptures(paths, tree, timeMs, deciding);
  }

  /** The capture that determines the state of `path`; undefined if none included it. */
  of(path: string): Promise<LastCapture | undefined> | undefined {
    if (this.all.length === 0) return undefined;
    const last = this.remembered.get(path) ?? this.find(path);
    this.remembered.set(path, last);
    return last;
  }

  async excludes(path: string): Promise<boolean> {
    return this.deciding.above(path).length > 0 && !(await this.of(path));
  }

  /** Whether the captures cover the whole tree, with nothing excluded or skipped. */
  get isWhole(): boolean {
    const lacksNothing = ({ exclude, uncaptured }: LastCapture) => exclude.length + uncaptured.length === 0;
    return this.all.every(lacksNothing) && this.all.some(({ path }) => isWithin(this.tree, path));
  }

  /** Whether any part of the tree was captured at any time. */
  get isAnyCaptured(): boolean {
    return this.paths.size > 0;
  }

  /** Whether `path` lies in a tree that was captured at any time. */
  isInCapturedTree(path: string): boolean {
    return [path, ...treesAbove(path)].some((each) => this.paths.has(each));
  }

  private async find(path: string): Promise<LastCapture | undefined> {
    let excluding: string | undefined;
    for (const { last, globs } of this.deciding.above(path)) {
      if (excluding !== undefined && !isBelow(last.path, excluding)) continue;
      if (await globs.selects(path)) return last;
      excluding = last.path;
    }
    return undefined;
  }
}

/**
 * Finds the state (the catalog's entry for a complete capture) during whose capture the operation committed. Undefined
 * if that capture was interrupted, or if its entry has since been merged with others to save space.
 */
function stateWith(trees: readonly CapturedTree[], { changes, timeMs }: OperationRecord): CapturedState | undefined {
  return trees
    .filter(({ path }) => changes.every((change) => isWithin(change.path, path)))
    .flatMap(({ states }) => states)
    .find(({ beginMs, endMs }) => beginMs <= timeMs && timeMs <= endMs);
}

function lastOf({ path, exclude, states }: CapturedTree, timeMs: number, isCapture: boolean): LastCapture | undefined {
  const state = states.findLast((each) => each.timeMs <= timeMs);
  if (!state) return undefined;
  const { endMs, lastMs } = state;
  const foundMs = Math.max(endMs, Math.min(timeMs, lastMs));
  const isAt = timeMs <= endMs || timeMs === lastMs || (isCapture && timeMs < lastMs);
  return { ...state, path, exclude, foundMs, isAt, isNewest: state === states.at(-1) && timeMs >= lastMs };
}
