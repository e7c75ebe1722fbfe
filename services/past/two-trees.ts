import { PathNotFoundError } from "../errors/index.js";
import { BATCH } from "../model/async/batches.js";
import type { FilePath } from "../model/paths/path.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { Point } from "../read/query/timeline.js";
import type { PathScope } from "../read/query/tree-globs.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { DiffScope } from "./diff-scope.js";
import { byComponents } from "./directory-merge.js";
import { leftOutIn, uncapturedAt } from "./lacking.js";
import { isEntry } from "./state.js";
import { TreeDiff, type TreeDifference } from "./tree-diff.js";

export interface TreeAt {
  readonly tree: FilePath | "";
  /** Undefined for the live tree. */
  readonly point: Point | undefined;
}

/** Compares two trees, such as two releases, by merging their listings. The differences have paths below `asked`. */
export async function* differencesBetween(
  parts: PastDependencies,
  asked: Omit<PathScope, "tree">,
  sides: readonly [base: TreeAt, target: TreeAt],
  reader: Reader,
): AsyncGenerator<TreeDifference[]> {
  const shown = asked.path;
  const leftOut = new Map<string, string>();
  const open = async ({ tree, point }: TreeAt) => {
    const scope = new DiffScope(asked, tree);
    for (const each of await leftOutIn(tree, point))
      if (reader.rights.mayRead(each) && (await scope.reaches(each)))
        leftOut.set(each.slice(tree.length), uncapturedAt(point));
    const diff = new TreeDiff(parts, tree, [point, point], reader, scope);
    const states = diff.states();
    const globs = point?.snapshot && globsOf(point.snapshot);
    return {
      diff,
      async next() {
        const { done, value: state } = await states.next();
        return done ? undefined : { state, rest: state.path.slice(tree.length) };
      },
      /** What one side hides or excludes would otherwise look added or deleted. */
      covers: async (rest: string, isDirectory: boolean) =>
        reader.rights.mayRead(tree + rest) && (!globs || (await globs.selects(tree + rest, isDirectory))),
      [Symbol.asyncDispose]: async () => void (await states.return(undefined)),
    };
  };
  await using bases = await open(sides[0]);
  await using targets = await open(sides[1]);
  let base = await bases.next();
  let target = await targets.next();
  if (!base && !target && leftOut.size === 0) throw new PathNotFoundError({ path: shown });
  const found: TreeDifference[] = [];
  for (let count = 1; base || target; count++) {
    const order = !base ? 1 : !target ? -1 : byComponents(base.rest, target.rest);
    const { rest, state } = (order <= 0 ? base : target)!;
    const isDirectory = isEntry(state) && state.file.type === "directory";
    if (!leftOut.has(rest) && (order === 0 || (await (order < 0 ? targets : bases).covers(rest, isDirectory)))) {
      const difference = await bases.diff.compare(
        sides[0].tree + rest,
        order <= 0 ? state : undefined,
        order >= 0 ? target?.state : undefined,
      );
      if (difference) found.push({ ...difference, path: shown + rest });
    }
    if (order <= 0) base = await bases.next();
    if (order >= 0) target = await targets.next();
    if (count % BATCH === 0) yield found.splice(0);
  }
  yield found;
  yield [...leftOut].map(([rest, why]) => ({ path: shown + rest, kind: "UNKNOWN", why }));
}
