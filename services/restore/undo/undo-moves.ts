import { byText, yieldIfDue } from "../../model/async/event-loop.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import type { Spill, SpillList, SpillMap, SpillSet } from "../../volume/spill/spill.js";
import { left, type RestoreStep } from "../step.js";

/** One end of a move. A move is recorded as two changes: a removal at its source, and a creation at its target. */
export interface UndoMoveEnd {
  readonly side: "source" | "target";
  /** The same for both ends. */
  readonly key: string;
  /** As in `UndoRevision`. */
  readonly deed: string;
  /** The path of the other end, if that is known. */
  readonly other: FilePath | undefined;
  /** How many levels the path lies below the directory that was moved. */
  readonly depth: number;
  /** The visit of which this end is a part (see `UndoHistory.visits`), or 0. */
  readonly visit: number;
  /** The ends of a directory are found together, but each goes back by itself. */
  readonly isDirectory: boolean;
  /**
   * What the undo would do with this end, ignoring the other end: revert it ("taken back"), leave it ("stays"), or
   * nothing, because an earlier undo has reverted it ("undone").
   */
  readonly disposition: "taken back" | "stays" | "undone";
}

/** What an undo would do with one path. */
export interface UndoPath {
  readonly path: FilePath;
  readonly steps: readonly RestoreStep[];
  readonly ends: readonly UndoMoveEnd[];
  /** In the undo of a capture: the files that came or went, which another program may have moved. */
  readonly renames?: readonly UndoMoveEnd[] | undefined;
}

/** The key of a move. `source` is its source's path, or the file's digest if the record does not tell that path. */
export const keyOf = (deed: string, source: string): string => `${deed} ${source}`;

/** Joins a path and the number of a visit. No path has this character. */
const VISIT = "\0";

/**
 * The two ends of a move. An end is undefined if it is unknown, or the caller may not read it. Each visit has a `path`
 * of its own here, which no step has, so that the files that used the same temporary name do not depend on each other.
 */
export interface UndoMove {
  readonly source: { readonly path: FilePath; readonly disposition: UndoMoveEnd["disposition"] } | undefined;
  readonly target: UndoMove["source"];
}

type Paths = SpillMap<FilePath, readonly FilePath[]>;

/**
 * Pairs the sources and targets of files by their keys. Ends with the same key are paired in path order, which a moved
 * tree preserves.
 */
export async function movesOf(spill: Spill, paths: Items<UndoPath>): Promise<SpillList<UndoMove>> {
  type Keyed = { readonly key: string; readonly end: NonNullable<UndoMove["source"]> };
  const byKey = (one: Keyed, other: Keyed) => byText(one.key, other.key) || byText(one.end.path, other.end.path);
  using sources = spill.list(byKey);
  using targets = spill.list(byKey);
  for await (const { path, ends } of paths)
    for (const { side, key, visit, disposition, isDirectory } of ends) {
      const end = { path: visit ? (`${path}${VISIT}${visit}` as FilePath) : path, disposition };
      if (!isDirectory) await (side === "source" ? sources : targets).push({ key, end });
    }
  const pathOf = ({ source, target }: UndoMove) => (source ?? target)?.path ?? "";
  const moves = spill.list<UndoMove>((one, other) => byText(pathOf(one), pathOf(other)));
  const rest = targets[Symbol.asyncIterator]();
  let next = await rest.next();
  const takeTarget = async (): Promise<UndoMove["target"]> => {
    const { end } = next.value;
    next = await rest.next();
    return end;
  };
  for await (const { key, end } of sources) {
    while (!next.done && next.value.key < key) await moves.push({ source: undefined, target: await takeTarget() });
    await moves.push({ source: end, target: next.value?.key === key ? await takeTarget() : undefined });
  }
  while (!next.done) await moves.push({ source: undefined, target: await takeTarget() });
  return moves;
}

/**
 * Makes an undo treat each move as one change: it reverts both ends or neither.
 *
 * Invariant: a failure or a cancellation leaves a moved file at both names, never at neither. So the step that removes
 * the new name is put into a later round (rounds run one after the other), and runs only if the old name was restored.
 *
 * There are two exceptions, in which the new name must go first: it blocks a restored path (as after moving `a` to
 * `a/b`), or several files have swapped names. The content then exists only in the history until its old name is
 * restored.
 */
export class UndoMoves {
  /** The paths that are not reverted because the other end of their move is not, each with the message for the user. */
  private readonly staying: SpillMap<FilePath, string>;
  /** Maps a path to the other ends of its moves. Those can be reverted only if this path is. */
  private readonly partners: Paths;
  private readonly sources: Paths;

  private constructor(private readonly spill: Spill) {
    this.staying = spill.map();
    this.partners = spill.map();
    this.sources = spill.map();
  }

  static async of(spill: Spill, moves: Items<UndoMove>): Promise<UndoMoves> {
    const undo = new UndoMoves(spill);
    for await (const { source, target } of moves) {
      for (const [end, other] of [
        [source, target],
        [target, source],
      ]) {
        if (end?.disposition !== "taken back" || other?.disposition === "undone") continue;
        if (other?.disposition === "taken back") await addTo(undo.partners, other.path, end.path);
        else await undo.staying.set(end.path, reasonWith(other?.path));
      }
      if (source?.disposition === "taken back" && target?.disposition === "taken back")
        await addTo(undo.sources, target.path, source.path);
    }
    await undo.keepWith(undo.staying.keys());
    return undo;
  }

  get hasPairs(): boolean {
    return this.sources.size > 0;
  }

  /**
   * Given `paths` that are not reverted, marks the other ends of their moves likewise, transitively. Returns whether it
   * marked any.
   */
  async keepWith(paths: Items<FilePath>): Promise<boolean> {
    const { spill, staying } = this;
    const { size } = staying;
    using given = await spill.setOf(paths, (path) => [path]);
    for (let next = await spill.listOf(given.keys()); next.length > 0; await yieldIfDue()) {
      using reached = next;
      next = spill.list();
      for await (const path of reached)
        for (const partner of (await this.partners.get(path)) ?? []) {
          if ((await given.has(partner)) || (await staying.has(partner))) continue;
          await staying.set(partner, reasonWith(path));
          await next.push(partner);
        }
    }
    return staying.size > size;
  }

  /**
   * Adapts the planned steps to the moves. A path in `staying` gets the action LEFT (not reverted). The step for a
   * move's target is put into a round after the one that restores the move's source.
   */
  async *applyTo(wanted: Items<RestoreStep>): AsyncGenerator<RestoreStep> {
    const steps = mapped(wanted, async (step) => {
      const why = step.change && (await this.staying.get(step.path));
      return why ? left(step, why) : step;
    });
    if (this.sources.size === 0) return yield* steps;
    using waits = await this.waitsOf(steps);
    using rounds = await roundsOf(this.spill, waits);
    using lastRounds = this.spill.map<FilePath, number>();
    for await (const [path, round] of rounds)
      for (const each of [path, ...ancestorsOf(path)])
        await lastRounds.update(each, (last = 0) => Math.max(round, last));
    for await (const step of steps) {
      const { path, change } = step;
      const round = change && (await (change.kind === "REMOVE_DIRECTORY" ? lastRounds : rounds).get(path));
      const awaited = await waits.get(path);
      const after: FilePath[] = [];
      for (const each of awaited ?? []) if (((await rounds.get(each)) ?? 0) < (round ?? 0)) after.push(each);
      yield round ? { ...step, round, after: awaited && after } : step;
    }
  }

  /** Maps the target of each move to the old names that must be restored before the target is removed. */
  private async waitsOf(steps: Items<RestoreStep>): Promise<Paths> {
    const { spill } = this;
    using restored = await spill.setOf(steps, ({ path, change }) => (change?.kind === "RESTORE" ? [path] : []));
    using parents = await spill.setOf(steps, ({ path, action }) => (action === "RESTORED" ? ancestorsOf(path) : []));
    // A file that is in the way of a restored one must be removed first, and exists only as a revision in the meantime.
    const isInTheWay = async (path: FilePath) => {
      for (const each of ancestorsOf(path)) if (await restored.has(each)) return true;
      return await parents.has(path);
    };
    const waits: Paths = spill.map();
    for await (const { path, change } of steps)
      if (change && (await this.sources.has(path)) && !(await isInTheWay(path)))
        await waits.set(path, await this.origins(path, restored));
    return waits;
  }

  /** The original paths of the files that moved to `target`, following chains of moves past intermediate names. */
  private async origins(target: FilePath, restored: SpillSet<FilePath>): Promise<FilePath[]> {
    const origins: FilePath[] = [];
    const reached = new Set(await this.sources.get(target));
    for (const path of reached)
      if (!(await restored.has(path))) for (const each of (await this.sources.get(path)) ?? []) reached.add(each);
      else if (path !== target) origins.push(path);
    return origins;
  }
}

/**
 * Gives each path a later round than the paths that it waits for, by a depth-first topological sort. In a cycle
 * (swapped names), the edge that closes the cycle is ignored.
 *
 * A chain of moves may be too long for the call stack or for memory. So the search is iterative, and remembers its way
 * back in `callers`, a map that overflows to disk.
 */
async function roundsOf(spill: Spill, waits: Paths): Promise<SpillMap<FilePath, number>> {
  const rounds = spill.map<FilePath, number>();
  using callers = spill.map<FilePath, FilePath | "">();
  const enters = async (path: FilePath, caller: FilePath | "") =>
    (await callers.update(path, (first = caller) => first)) === undefined;
  /** Returns the path to visit next. */
  const visit = async (path: FilePath): Promise<FilePath | ""> => {
    let round = 0;
    for (const each of (await waits.get(path)) ?? []) {
      if (await enters(each, path)) return each;
      round = Math.max(round, ((await rounds.get(each)) ?? -1) + 1);
    }
    await rounds.set(path, round);
    return (await callers.get(path)) ?? "";
  };
  for await (const root of waits.keys())
    if (await enters(root, ""))
      for (let path = await visit(root); path !== ""; await yieldIfDue()) path = await visit(path);
  return rounds;
}

const addTo = (lists: Paths, key: FilePath, path: FilePath) =>
  lists.update(key, (paths = []) => (paths.includes(path) ? paths : [...paths, path]));

const reasonWith = (other: FilePath | undefined): string =>
  `it is one end of a move, and the other end${other ? `, ${other.split(VISIT)[0]},` : ""} is not taken back`;
