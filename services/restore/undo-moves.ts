import {
  forEachInSlices,
  groupInSlices,
  inSlices,
  mapInSlices,
  setInSlices,
  sortedByInSlices,
  yieldIfDue,
} from "../model/event-loop.js";
import type { OperationId } from "../model/operation.js";
import { ancestorsOf, type FilePath } from "../model/path.js";
import { left, type Step } from "./step.js";

/** One of the two changes of a move. */
export interface MoveEnd {
  readonly operation: OperationId;
  readonly side: "source" | "target";
  /** The digest of the file that moved; "" when retention has removed it. A record does not name its pairs. */
  readonly digest: string;
  /** What the undo would do with the change if it stood alone. `undone`: an earlier undo took it back. */
  readonly fate: "taken back" | "stays" | "undone";
}

/** What an undo would do with one path. */
export interface UndoPath {
  readonly path: FilePath;
  readonly steps: readonly Step[];
  readonly ends: readonly MoveEnd[];
}

/** An end is undefined when it is not known, or the caller may not read it. */
export interface Move {
  readonly source: { readonly path: FilePath; readonly fate: MoveEnd["fate"] } | undefined;
  readonly target: Move["source"];
}

/** Pairs the ends of each operation by content. Among equal files, the order of paths decides, as a moved tree keeps it. */
export async function movesOf(paths: readonly UndoPath[]): Promise<Move[]> {
  const sorted = await sortedByInSlices(paths, ({ path }) => path);
  const ends = await setInSlices(sorted, ({ path, ends }) => ends.map((end) => ({ ...end, path })));
  const moves: Move[] = [];
  for (const alike of (await groupInSlices(ends, ({ operation, digest }) => `${operation} ${digest}`)).values()) {
    const sides = await groupInSlices(alike, ({ side }) => side);
    const [sources = [], targets = []] = [sides.get("source"), sides.get("target")];
    const longer = sources.length > targets.length ? sources : targets;
    await forEachInSlices(longer, (_, at) => moves.push({ source: sources[at], target: targets[at] }));
  }
  return moves;
}

/** Makes an undo treat each move as one change: it takes back both ends or neither, and the old name first. */
export class UndoMoves {
  /** The paths that stay because of a move, with the reason. */
  private readonly staying = new Map<FilePath, string>();
  /** For each path, the other ends that are taken back only together with it. */
  private readonly partners = new Map<FilePath, FilePath[]>();
  private readonly sources = new Map<FilePath, FilePath[]>();

  static async of(moves: readonly Move[]): Promise<UndoMoves> {
    const undo = new UndoMoves();
    const halves: [FilePath, FilePath | undefined][] = [];
    for await (const { source, target } of inSlices(moves)) {
      for (const [end, other] of [
        [source, target],
        [target, source],
      ]) {
        if (end?.fate !== "taken back" || other?.fate === "undone") continue;
        if (other?.fate === "taken back") addTo(undo.partners, other.path, end.path);
        else halves.push([end.path, other?.path]);
      }
      if (source?.fate === "taken back" && target?.fate === "taken back") addTo(undo.sources, target.path, source.path);
    }
    await forEachInSlices(halves, ([path, other]) => undo.staying.set(path, reasonWith(other)));
    await undo.keepWith(halves.map(([path]) => path));
    return undo;
  }

  /** Keeps the other ends of the moves of `paths`, which stay, and so on. Returns whether it found any. */
  async keepWith(paths: readonly FilePath[]): Promise<boolean> {
    const { size } = this.staying;
    const reached = await setInSlices(paths, (path) => [path]);
    for await (const path of inSlices(reached))
      for (const partner of this.partners.get(path) ?? []) {
        if (reached.has(partner) || this.staying.has(partner)) continue;
        this.staying.set(partner, reasonWith(path));
        reached.add(partner);
      }
    return this.staying.size > size;
  }

  /** Leaves the paths that stay, and lets each new name wait until its file is back at the old one. */
  async applyTo(wanted: readonly Step[]): Promise<Step[]> {
    const steps = await mapInSlices(wanted, (step) => {
      const why = step.change && this.staying.get(step.path);
      return why ? left(step, why) : step;
    });
    if (this.sources.size === 0) return steps;
    const restored = await setInSlices(steps, ({ path, change }) => (change?.kind === "RESTORE" ? [path] : []));
    const parents = await setInSlices(steps, ({ path, action }) => (action === "RESTORED" ? ancestorsOf(path) : []));
    // A file that is in the way of another one has to go first. Until then it is kept as a revision only.
    const isInTheWay = (path: FilePath) => parents.has(path) || ancestorsOf(path).some((each) => restored.has(each));
    const waits = new Map<FilePath, FilePath[]>();
    for await (const { path, change } of inSlices(steps))
      if (change && this.sources.has(path) && !isInTheWay(path)) waits.set(path, this.origins(path, restored));
    const rounds = await roundsOf(waits);
    const lastRounds = new Map<FilePath, number>();
    for await (const [path, round] of inSlices(rounds))
      for (const each of [path, ...ancestorsOf(path)]) lastRounds.set(each, Math.max(round, lastRounds.get(each) ?? 0));
    return await mapInSlices(steps, (step) => {
      const round = step.change && (step.change.kind === "REMOVE_DIRECTORY" ? lastRounds : rounds).get(step.path);
      const after = waits.get(step.path)?.filter((each) => (rounds.get(each) ?? 0) < (round ?? 0));
      return round ? { ...step, round, after } : step;
    });
  }

  /** The paths to which the files that moved to `target` go back, past the names that they had only in between. */
  private origins(target: FilePath, restored: ReadonlySet<FilePath>): FilePath[] {
    const reached = new Set(this.sources.get(target));
    for (const path of reached)
      if (!restored.has(path)) for (const each of this.sources.get(path) ?? []) reached.add(each);
    return [...reached].filter((path) => path !== target && restored.has(path));
  }
}

/** Gives each path a later round than those that it waits for. Of files that swapped their names, one has to begin. */
async function roundsOf(waits: ReadonlyMap<FilePath, readonly FilePath[]>): Promise<Map<FilePath, number>> {
  const rounds = new Map<FilePath, number>();
  const entered = new Set<FilePath>();
  const stack = [...waits.keys()];
  for (let path = stack.at(-1); path !== undefined; path = stack.at(-1)) {
    await yieldIfDue();
    const awaited = waits.get(path) ?? [];
    if (!entered.has(path)) {
      entered.add(path);
      for (const each of awaited) if (!entered.has(each)) stack.push(each);
      continue;
    }
    stack.pop();
    if (!rounds.has(path))
      rounds.set(
        path,
        awaited.reduce((round, each) => Math.max(round, (rounds.get(each) ?? -1) + 1), 0),
      );
  }
  return rounds;
}

function addTo(lists: Map<FilePath, FilePath[]>, key: FilePath, path: FilePath): void {
  if (!lists.get(key)?.push(path)) lists.set(key, [path]);
}

const reasonWith = (other: FilePath | undefined): string =>
  `it is one end of a move, and the other end${other ? `, ${other},` : ""} is not taken back`;
