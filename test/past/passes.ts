/** Passes over the tree `t`, on the parts of a replica in the test's process. */
import { collected } from "../../services/model/async/batches.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Reader } from "../../services/past/dependencies.js";
import { withCaptures } from "../../services/past/lacking.js";
import { PastTree } from "../../services/past/past-tree.js";
import { TreeDiff } from "../../services/past/tree-diff.js";
import type { Point } from "../../services/read/query/timeline.js";
import { capture, settle } from "../capture/engine/fixture.js";
import { snap } from "../history/snapshots/fixture.js";
import type { Core, World } from "../support/core.js";
import { moment } from "./fixture.js";

export const TREE = "t" as FilePath;

const always = (): boolean => true;
export const READER: Reader = {
  rights: { mayRead: always, mayReadAll: always, mayReadIn: always, mayReadUnnamed: always },
  signal: new AbortController().signal,
};

export async function snapshotOf(world: World, core: Core, name: string): Promise<Point> {
  await settle(world.root);
  await capture(core, TREE);
  const snapshot = await snap(core, name);
  return { timeMs: snapshot.timeMs, askedMs: Date.now(), snapshot };
}

/** The present as a point in time. */
export async function timeOf(core: Core): Promise<Point> {
  const timeMs = (await moment()).getTime();
  const point = await withCaptures({ timeMs, askedMs: timeMs }, TREE, await core.history.catalog());
  return {
    ...point,
    get askedMs() {
      return Date.now();
    },
  };
}

export const pastOf = (core: Core, point: Point, isInPlace: boolean) =>
  collected(new PastTree(core, point, isInPlace).within({ path: TREE, tree: true, include: [], exclude: [] }));

export async function diffOf(core: Core, base: Point, target: Point | undefined): Promise<string[]> {
  const differences = await collected(new TreeDiff(core, TREE, [base, target], READER).differences());
  return differences.map(({ kind, path }) => `${kind} ${path}`);
}
