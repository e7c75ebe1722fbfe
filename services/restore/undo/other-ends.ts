import { inBatches } from "../../model/async/batches.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { flattened, type Items } from "../../model/async/sequences.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import type { Spill, SpillList, SpillSet } from "../../volume/spill/spill.js";
import { keyOf, movesOf, type UndoMove, type UndoMoveEnd, type UndoPath } from "./undo-moves.js";
import type { UndoScope } from "./undo-scope.js";

/** What `OtherEnds` asks of the planner. */
export interface PathReader {
  mayRead(path: FilePath): boolean;
  /** What the undo would do with the path, if it were selected. */
  pathOf(path: FilePath): Promise<UndoPath>;
}

const idOf = (key: string, side: UndoMoveEnd["side"]): string => `${side} ${key}`;
const goesBack = ({ disposition }: UndoMoveEnd): boolean => disposition === "taken back";
const changesOf = ({ steps }: UndoPath) => steps.filter(({ change }) => change);

/**
 * Finds the other ends of the moves that an undo takes back, where the request has not selected them.
 *
 * It follows files, and not names. A program may move each of its results from the same temporary name to another
 * folder. An undo in one folder then reaches that name, but only the visit of its own file, and so no other folder.
 */
export class OtherEnds {
  constructor(
    private readonly spill: Spill,
    private readonly scope: UndoScope,
    private readonly reader: PathReader,
    private readonly stop: AbortSignal,
  ) {}

  /** The paths to which the moves of `found` lead, also over several moves. A path may come again, with other ends. */
  async of(found: Items<UndoPath>): Promise<SpillList<UndoPath>> {
    const { spill } = this;
    const all = spill.list<UndoPath>();
    using seen = spill.set<string>();
    using planned = spill.set<FilePath>();
    let last: SpillList<UndoPath> | undefined;
    do {
      using earlier = last;
      using ids = spill.set<string>();
      using paths = await this.counterparts(earlier ?? found, seen, ids);
      last = spill.list();
      for await (const whole of flattened(inBatches(paths.keys(), (path) => this.reader.pathOf(path)))) {
        this.stop.throwIfAborted();
        const part = await this.reachedPart(whole, ids);
        const ends: UndoMoveEnd[] = [];
        for (const end of part.ends) if (await seen.add(idOf(end.key, end.side))) ends.push(end);
        const steps = part.steps.length > 0 && (await planned.add(part.path)) ? part.steps : [];
        for (const list of [all, last]) await list.push({ path: part.path, ends, steps });
      }
    } while (last.length > 0);
    return all;
  }

  /** Returns the paths that hold the unseen counterparts of the ends of `found`, and adds their ids to `ids`. */
  private async counterparts(found: Items<UndoPath>, seen: SpillSet<string>, ids: SpillSet<string>) {
    const paths = this.spill.set<FilePath>();
    // The removal of a directory in a large move does not name its target. The files of that move show where it went.
    using trees = this.spill.map<string, FilePath>();
    const add = async ({ key, side }: UndoMoveEnd, other: FilePath | undefined) => {
      const id = idOf(key, side === "source" ? "target" : "source");
      if (!other || !this.reader.mayRead(other) || (await this.scope.selects(other)) || (await seen.has(id))) return;
      await ids.add(id);
      await paths.add(other);
    };
    for await (const { path, ends } of found)
      for (const end of ends.filter(goesBack)) {
        await yieldIfDue();
        await add(end, end.other);
        const { side, other, depth, deed } = end;
        if (side === "source" && other && depth > 0)
          await trees.set(keyOf(deed, ancestorsOf(path)[depth - 1] ?? ""), ancestorsOf(other)[depth - 1] ?? other);
      }
    if (trees.size > 0)
      for await (const { path, ends } of found)
        for (const end of ends.filter((each) => goesBack(each) && each.isDirectory && !each.other))
          for (const tree of [path, ...ancestorsOf(path)]) {
            const target = await trees.get(keyOf(end.deed, tree));
            if (target) await add(end, (target + path.slice(tree.length)) as FilePath);
          }
    return paths;
  }

  /** The steps and ends of a path that must go back together with those of its ends that `ids` has. */
  private async reachedPart(whole: UndoPath, ids: SpillSet<string>): Promise<UndoPath> {
    const { path } = whole;
    const stays = (end: UndoMoveEnd): UndoMoveEnd => (goesBack(end) ? { ...end, disposition: "stays" } : end);
    const isLeftOut = !this.scope.isOutside(path) && whole.steps.length > 0;
    const all = whole.ends.map((end) => (isLeftOut && !end.visit ? stays(end) : end));
    const reached = new Set<UndoMoveEnd>();
    for (const end of all) if (await ids.has(idOf(end.key, end.side))) reached.add(end);
    const visits = new Set([...reached].filter(goesBack).map(({ visit }) => visit));
    // A directory that stays holds nothing together: its files have their own ends.
    const follows = (end: UndoMoveEnd) => visits.has(end.visit) && !(end.isDirectory && !end.visit);
    const ends = all.filter((end) => reached.has(end) || follows(end));
    return { path, ends, steps: visits.has(0) ? changesOf(whole) : [] };
  }

  /**
   * Finds the files that other programs have moved across the border of the scope, and the paths outside that go back
   * with them. `candidates` has all paths that the capture may have changed.
   *
   * A file that came in is deleted only if its old name comes back. A file that went out comes back in any case, since
   * a second copy loses nothing.
   */
  async ofCapture(found: Items<UndoPath>, candidates: Items<FilePath>) {
    const { spill, scope, reader } = this;
    const moves = spill.list<UndoMove>();
    const others = spill.list<UndoPath>();
    using keys = await spill.setOf(found, ({ renames = [] }) => renames.map(({ key }) => key));
    if (keys.size === 0) return { moves, others };
    using outside = spill.map<FilePath, UndoPath>();
    using ends = spill.list<UndoPath>();
    const read = async (path: FilePath) => (scope.isOutside(path) ? await reader.pathOf(path) : undefined);
    for await (const { path, renames = [] } of found) await ends.push({ path, steps: [], ends: renames });
    for await (const each of flattened(inBatches(candidates, read))) {
      const shared: UndoMoveEnd[] = [];
      for (const end of each.renames ?? []) if (await keys.has(end.key)) shared.push(end);
      if (shared.length === 0) continue;
      await outside.set(each.path, each);
      await ends.push({ path: each.path, steps: [], ends: shared });
    }
    using planned = spill.set<FilePath>();
    const plan = async (each: UndoPath) => {
      if (await planned.add(each.path)) await others.push({ path: each.path, ends: [], steps: changesOf(each) });
    };
    using pairs = await movesOf(spill, ends);
    for await (const { source, target } of pairs) {
      if (!source || !target || scope.isOutside(source.path) === scope.isOutside(target.path)) continue;
      const isInward = scope.isOutside(source.path);
      const [inner, outer] = isInward ? [target, source] : [source, target];
      if (inner.disposition !== "taken back") continue;
      const isKnown = reader.mayRead(outer.path);
      const goes = isKnown && outer.disposition === "taken back";
      if (isInward || goes) await moves.push({ source: isKnown ? source : undefined, target });
      if (!goes) continue;
      await plan((await outside.get(outer.path)) as UndoPath);
      // The directories that were made for the file go, too, if they end up empty.
      for (const path of isInward ? [] : ancestorsOf(outer.path)) {
        if (!scope.isOutside(path) || !reader.mayRead(path) || (await planned.has(path))) break;
        const { steps } = await reader.pathOf(path);
        await plan({ path, ends: [], steps: steps.filter(({ change }) => change?.kind === "REMOVE_DIRECTORY") });
      }
    }
    return { moves, others };
  }
}
