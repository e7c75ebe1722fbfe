import { headKeyOf } from "../history/heads/entry.js";
import { rebatched } from "../model/async/batches.js";
import { allOf } from "../model/async/each.js";
import type { FilePath } from "../model/paths/path.js";
import type { Point } from "../read/query/timeline.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { isObstacle, isParent, type PathNode, type WalkObstacle } from "./directory-merge.js";
import { NothingThenError } from "./errors.js";
import { captureNoteOn } from "./lacking.js";
import { PackedHeads } from "./packed-heads.js";
import { PastTree } from "./past-tree.js";
import { hasEntries } from "./reader-walk.js";
import { directoryState, isEntry, type PastState, pastStateOf, rootState } from "./state.js";
import { positionIn, type TreeWalk } from "./tree-walk.js";

/**
 * The smallest and the largest number of directory entries whose past states are looked up together. A normal listing
 * uses BATCH_MAX. A search for any one entry that existed in a directory, as proof that the directory existed, starts
 * with BATCH_MIN, because the first entry usually suffices.
 */
const BATCH_MIN = 1;
const BATCH_MAX = 256;
/**
 * Limits the search for proof that a directory existed. Once the search has met a path whose past state is unknown, it
 * checks at most this many more paths, and then reports the directory as unknown.
 */
const DOUBTS_MAX = 1_000;
const IN_DOUBT = "may have been a directory then, but history does not know what lay in it";

/** The cursor from which a listing resumes. */
export interface ListingPosition {
  /**
   * The listing continues after this path and all its descendants. If the path ends with a slash, the listing continues
   * with the first entry inside that directory instead. It has the bytes of the path, read as Latin-1.
   */
  readonly after: string;
  /**
   * A directory without a revision is listed only once an entry in it proves that it existed. The ancestors of `after`
   * at this depth or deeper are still waiting for that proof, so a later page may have to list them.
   */
  readonly openDepth: number;
  /**
   * The depth of the deepest such waiting ancestor that contains a path whose past state is unknown; -1 if there is
   * none.
   */
  readonly doubtDepth: number;
}

/** The entries that one visited path adds to the listing. A page may end after it if `position` is set. */
export interface ListingStep {
  readonly states: readonly PastState[];
  readonly position: ListingPosition | undefined;
}

/** A path that was a directory at the point only if one of its descendants turns out to have existed then. */
interface Open {
  readonly path: FilePath;
  readonly depth: number;
  /** The state to list if no descendant existed. */
  readonly own: PastState | undefined;
  /** How many paths were visited since the first descendant with an unknown state; undefined if there was none. */
  doubts: number | undefined;
}

/**
 * Lists a tree as it was at a point. `PastTree` gives the state of each path. But implicit parent directories have no
 * revision, so such a directory stays *open* (undecided) until a descendant proves that it existed. Below `depthMax`,
 * the walk only searches for that proof, and stops at the first.
 */
export class PastListing {
  private readonly open: Open[] = [];
  private readonly past: PastTree;
  private from: ListingPosition | undefined;
  private searched = 0;

  constructor(
    private readonly parts: PastDependencies,
    private readonly walk: TreeWalk,
    private readonly point: Point,
    private readonly reader: Reader,
    /** How deep to list: 0 lists only the top path, 1 also its direct entries, and so on. */
    private readonly depthMax: number,
    private readonly heads = new PackedHeads(parts),
  ) {
    this.past = new PastTree(parts, point, false);
  }

  /** What `node` held; undefined for nothing. For a listing of depth 0. */
  async stateOf(node: PathNode): Promise<PastState | undefined> {
    for await (const run of this.visit(node, await this.ownOf(node), 0))
      for (const { states } of run) if (states[0]) return states[0];
    return undefined;
  }

  /**
   * Lists the top path of the walk and its descendants at the point. If the top path did not exist then, it throws
   * PATH_NOT_FOUND at the end. `isInDoubt` suppresses that error. Steps come in runs.
   */
  async *steps(from?: ListingPosition, isInDoubt = false): AsyncGenerator<ListingStep[]> {
    const { walk } = this;
    this.from = from;
    let isFound = isInDoubt || (from !== undefined && from.openDepth > 0);
    const top = await walk.nodeAt(walk.tree);
    const position = from && positionIn(walk.tree, Buffer.from(from.after, "latin1"));
    for await (const run of this.visit(top, await this.ownOf(top), 0, position)) {
      isFound ||= run.some(({ states }) => states.some(({ path }) => path === walk.tree));
      yield run;
    }
    if (!isFound) throw new NothingThenError(walk.tree, captureNoteOn(this.point));
  }

  /** Lists `node` and what lies below it. `position` has the components of a cursor below `node`. */
  private async *visit(
    node: PathNode,
    found: PastState | undefined,
    depth: number,
    position?: readonly Buffer[],
  ): AsyncGenerator<ListingStep[]> {
    const run: ListingStep[] = [];
    const next = await this.arrive(run, node, found, depth, position !== undefined);
    if (run.length > 0) yield run;
    const isSearch = typeof next === "object" && depth === this.depthMax && position === undefined;
    if (next && !(isSearch && (await this.heads.heldNothingBelow(node, this.point, this.reader.signal))))
      yield* this.below(node, depth, position);
    if (this.open.at(-1) === next) yield [await this.close()];
  }

  /**
   * Lists the descendants of `top`, which lies at `topDepth`, in batches that go across directories. It does not enter a
   * directory at the depth limit: the state of that decides whether it needs a search, which is a walk of its own.
   */
  private async *below(
    top: PathNode,
    topDepth: number,
    position: readonly Buffer[] = [],
  ): AsyncGenerator<ListingStep[]> {
    const { walk, open, depthMax } = this;
    const isSearch = topDepth >= depthMax;
    const isOver = () => isSearch && (open.length === 0 || open.at(-1)!.doubts! > DOUBTS_MAX);
    const resumed = !isOver() && (await walk.resumedIn(top, position));
    if (resumed) yield* this.visit(resumed, await this.ownOf(resumed), topDepth + 1, position.slice(1));
    if (isOver()) return;
    const offset = topDepth - depthOf(top.path);
    const runs = walk.below(top, position.slice(0, 1), ({ path }) => depthOf(path) + offset !== depthMax);
    const run: ListingStep[] = [];
    for await (const batch of rebatched(runs, BATCH_MAX, isSearch ? BATCH_MIN : BATCH_MAX)) {
      const owns = await this.ownsOf(batch, isSearch);
      for (const [at, found] of batch.entries()) {
        // An obstacle without bytes is a directory that cannot be listed, and stands for its entries.
        const depth = depthOf(found.path) + offset + Number(isObstacle(found) && !found.bytes);
        while ((open.at(-1)?.depth ?? -1) >= depth) run.push(await this.close());
        if (isObstacle(found)) run.push(await this.obstacle(found, depth));
        else if (depth === depthMax && isParent(found)) {
          yield run.splice(0);
          yield* this.visit(found, owns[at], depth);
        } else if (open.length > 0 || isParent(found)) await this.arrive(run, found, owns[at], depth, false);
        else run.push(this.stepAfter([], [], found.path, owns[at], depth, false));
        if (isOver()) return yield run;
      }
      yield run.splice(0);
    }
    while ((open.at(-1)?.depth ?? -1) > topDepth) yield [await this.close()];
  }

  /** Adds the step of `node` to `run`, and says whether to enter it. Or it makes the node open, and returns that. */
  private async arrive(
    run: ListingStep[],
    node: PathNode,
    found: PastState | undefined,
    depth: number,
    isResumed: boolean,
  ): Promise<Open | boolean> {
    const own = this.uncovered(found);
    const isFilled = hasEntries(node, this.reader);
    const isSent = isResumed && depth < (this.from?.openDepth ?? 0);
    const isWanted = !isSent && depth <= this.depthMax && this.reader.rights.mayRead(node.path);
    const isDirectory = isEntry(own) && own.file.type === "directory";
    if (!isWanted || isDirectory || !isFilled) {
      const enters = isFilled && (depth < this.depthMax || !isDirectory);
      if (!isSent && (own || !enters)) run.push(await this.step(node.path, own, depth, enters));
      return enters;
    }
    const isInDoubt = isResumed && depth <= (this.from?.doubtDepth ?? -1);
    this.open.push({ path: node.path as FilePath, depth, own, doubts: isInDoubt ? 0 : undefined });
    return this.open.at(-1)!;
  }

  /**
   * Ends the deepest open path, of which no descendant has proven that it was a directory. If some had an unknown state,
   * the directory is unknown too. That is reported only for the top path and at the depth limit. In between, the unknown
   * descendants are listed themselves.
   */
  private close(): Promise<ListingStep> {
    const { path, depth, own, doubts } = this.open.pop()!;
    const saysDoubt = doubts !== undefined && (depth === this.depthMax || depth === 0);
    return this.step(path, own ?? (saysDoubt ? { path, why: IN_DOUBT } : undefined), depth, false);
  }

  private async obstacle({ path, why, bytes }: WalkObstacle, depth: number): Promise<ListingStep> {
    const { states } = await this.step(path, { path, why }, depth, false);
    return { states, position: bytes && this.positionAt(bytes.toString("latin1")) };
  }

  /** Lists the state `own`, preceded by the open ancestors whose existence it proves. */
  private async step(path: string, own: PastState | undefined, depth: number, enters: boolean): Promise<ListingStep> {
    const proven = isEntry(own) ? this.open.splice(0) : [];
    if (isEntry(own)) this.searched = 0;
    const stateOf = async ({ path }: Open) => directoryState(path, await this.past.parentAt(path));
    return this.stepAfter(proven, proven.length > 0 ? await allOf(proven.map(stateOf)) : [], path, own, depth, enters);
  }

  /** `states` are those of the `proven` ancestors. */
  private stepAfter(
    proven: readonly Open[],
    states: PastState[],
    path: string,
    own: PastState | undefined,
    depth: number,
    enters: boolean,
  ): ListingStep {
    for (const each of this.open) if (own || each.doubts !== undefined) each.doubts = (each.doubts ?? 0) + 1;
    if (own && depth <= this.depthMax) states.push(own);
    const last = proven.at(-1);
    const after = depth <= this.depthMax || !last ? path : last.depth === this.depthMax ? last.path : undefined;
    const hasPosition = depth > 0 && after !== undefined && this.reader.rights.mayRead(after);
    const slash = enters && after === path ? "/" : "";
    return { states, position: hasPosition ? this.positionAt(headKeyOf(after) + slash) : undefined };
  }

  private positionAt(after: string): ListingPosition {
    const openDepth = this.open[0]?.depth ?? after.length + 1;
    return { after, openDepth, doubtDepth: this.open.findLast(({ doubts }) => doubts !== undefined)?.depth ?? -1 };
  }

  /**
   * Drops an entry if an ancestor of it is recorded as a file, with a time no older than the entry's. If `a` became a
   * file after `a/b` was written, then `a/b` was gone by then, even though no revision records its deletion.
   */
  private uncovered(state: PastState | undefined): PastState | undefined {
    const isCovered = isEntry(state) && this.open.some(({ own }) => isEntry(own) && own.timeMs >= state.timeMs);
    return isCovered ? undefined : state;
  }

  private async ownOf(node: PathNode): Promise<PastState | undefined> {
    return node.path === "" ? await rootState(this.parts.volume) : (await this.ownsOf([node], false))[0];
  }

  /** The state of each path, regardless of its descendants. Undefined also for a path that the caller may not read. */
  private async ownsOf(
    found: readonly (PathNode | WalkObstacle)[],
    isSearch: boolean,
  ): Promise<(PastState | undefined)[]> {
    const nodes = found.filter((each): each is PathNode => !isObstacle(each) && this.reader.rights.mayRead(each.path));
    // If a search has checked many paths and found none that existed, the rest probably did not exist either. From then
    // on, first try to rule each path out by the head tables (the index of newest revisions), which is cheaper than
    // reading records.
    this.searched = isSearch ? this.searched + nodes.length : 0;
    const isLong = this.searched > BATCH_MAX;
    const empty = isLong ? await allOf(nodes.map((node) => this.heads.heldNothing(node, this.point))) : [];
    const open = nodes.filter((_, at) => !empty[at]);
    const answers =
      open.length > 0 ? await this.past.ofWalked(open.map(({ path, row }) => ({ path, row, isManaged: true }))) : [];
    const states = new Map(answers.map((answer) => [answer.path as string, pastStateOf(answer)]));
    return found.map((each) => (isObstacle(each) ? undefined : states.get(each.path)));
  }
}

function depthOf(path: string): number {
  let depth = Number(path !== "");
  for (let at = path.indexOf("/"); at >= 0; at = path.indexOf("/", at + 1)) depth += 1;
  return depth;
}
