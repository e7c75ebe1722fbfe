/**
 * A capture stores the current files of a tree in the history. The manifest records each completed capture as a
 * "state": its times, and the paths that it could not store (`uncaptured`). This file keeps that list small, by merging
 * old states and evicting trees (docs/internals/captured-states.md).
 */

import {
  type CapturedState,
  type CapturedTree,
  capturedUntil,
  type UncapturedPaths,
} from "../../model/captured-state.js";
import { isWithin } from "../../model/paths/path.js";
import {
  bytesWithoutLongLists,
  LONG_LISTS_BYTES_MAX,
  longListBytesOf,
  withoutLongLists,
} from "../../model/patterns/long-excludes.js";
import { isCaptured, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { Uncaptured } from "./uncaptured.js";

/**
 * Limits on the states per tree, on the trees, and on the total size. They are needed because every manifest update
 * writes all states. A state takes about 200 bytes.
 */
export const STATES_MAX = 100;
export const TREES_MAX = 200;
export const BYTES_MAX = 256 * 1024;
/** This many of a tree's newest states are merged last, since users pick restore points from them. */
const RECENT = 20;
/**
 * The size limit for a capture's exclude patterns, so that they cannot displace the states of other trees. A capture
 * with more is recorded as if it had excluded everything.
 */
const EXCLUDE_BYTES_MAX = 16 * 1024;

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);
const lacksSame = (one: UncapturedPaths, other: UncapturedPaths): boolean =>
  one.leftOut === other.leftOut && isSame(one.uncaptured, other.uncaptured);
const lastMsOf = ({ states }: CapturedTree): number => Math.max(...states.map(({ lastMs }) => lastMs));
const isRepeated = ({ states }: CapturedTree): boolean => states.length > 1 || states[0]!.lastMs > states[0]!.endMs;

/** Adds the state of a capture. If it recorded no change (`isIdle`), it extends the previous state where possible. */
export function withState(
  trees: readonly CapturedTree[],
  { path, exclude: asked }: Omit<CapturedTree, "states">,
  state: CapturedState,
  isIdle: boolean,
): CapturedTree[] {
  const exclude = Buffer.byteLength(withoutLongLists(asked).join("")) > EXCLUDE_BYTES_MAX ? ["**"] : asked;
  const own = trees.find((each) => each.path === path && isSame(each.exclude, exclude));
  const last = own?.states.at(-1);
  const states =
    own && last && isIdle && last.lastMs <= state.timeMs && lacksSame(last, state)
      ? own.states.with(-1, { ...last, lastMs: state.lastMs })
      : [...(own?.states ?? []), state].sort((left, right) => left.timeMs - right.timeMs);
  const tree = { path, exclude, states };
  return bounded(
    trees.filter((each) => each !== own),
    states.length > STATES_MAX ? shorter(tree) : tree,
  );
}

/** Enforces the limits. Trees captured only once are evicted first, so that they do not displace scheduled ones. */
function bounded(others: readonly CapturedTree[], newest: CapturedTree): CapturedTree[] {
  const byWorth = others.toSorted(
    (left, right) => Number(isRepeated(left)) - Number(isRepeated(right)) || lastMsOf(left) - lastMsOf(right),
  );
  const trees = [...byWorth, newest].slice(-TREES_MAX);
  while (longListBytesOf(trees) > LONG_LISTS_BYTES_MAX) {
    const least = trees.findIndex((each) => longListBytesOf([each]) > 0);
    trees.splice(least, 1);
  }
  for (let bytes = bytesWithoutLongLists(trees); bytes > BYTES_MAX; ) {
    const longest = trees.reduce((most, each) => (each.states.length > most.states.length ? each : most));
    if (longest.states.length === 1) {
      bytes -= bytesWithoutLongLists(trees.shift() as CapturedTree);
      continue;
    }
    const merged = shorter(longest);
    trees[trees.indexOf(longest)] = merged;
    bytes += bytesWithoutLongLists(merged) - bytesWithoutLongLists(longest);
  }
  return trees;
}

/**
 * Merges two adjacent old states into one. The result counts a path as uncaptured if either state does, so a pair with
 * the same uncaptured paths is preferred: merging it loses the least.
 */
function shorter(tree: CapturedTree): CapturedTree {
  const { states } = tree;
  const alike = states.slice(0, -RECENT).findIndex((each, at) => lacksSame(each, states[at + 1]!));
  const at = Math.max(0, alike);
  const { beginMs, timeMs, endMs, ...older } = states[at]!;
  const newer = states[at + 1]!;
  const lacking = {
    uncaptured: mergeUncaptured(older.uncaptured, newer.uncaptured),
    leftOut: Math.max(older.leftOut, newer.leftOut),
  };
  const merged = { ...lacking, beginMs, timeMs, endMs, lastMs: Math.max(older.lastMs, newer.lastMs) };
  return { ...tree, states: states.toSpliced(at, 2, merged) };
}

export function mergeUncaptured(...lists: readonly (readonly string[])[]): string[] {
  const uncaptured = new Uncaptured();
  for (const path of lists.flat()) uncaptured.add(path);
  return uncaptured.paths;
}

/**
 * Marks `path` as uncaptured in all states, when its history is purged while the file stays. Otherwise the lack of
 * revisions would imply that the file did not exist at the time of those states.
 */
export async function withUncaptured(trees: readonly CapturedTree[], path: string): Promise<CapturedTree[]> {
  const marked: CapturedTree[] = [];
  for (const tree of trees.filter((each) => !isWithin(each.path, path))) {
    const states = tree.states.map((state) => ({
      ...state,
      uncaptured: mergeUncaptured(state.uncaptured, [path]),
      leftOut: Math.max(1, state.leftOut),
    }));
    marked.push((await globsOf(tree).selects(path)) ? { ...tree, states } : tree);
  }
  const newest = marked.pop();
  return newest ? bounded(marked, newest) : [];
}

/** Adds those of `paths` that overlap the snapshot to its uncaptured paths. */
export async function lackingAlso<T extends Pick<Snapshot, "path" | "exclude"> & UncapturedPaths>(
  snapshot: T,
  paths: readonly string[],
): Promise<T> {
  const globs = globsOf(snapshot);
  const more: string[] = [];
  for (const each of paths) {
    const path = isWithin(snapshot.path, each) ? snapshot.path : each;
    if (isCaptured(snapshot, path) && (await globs.selects(path))) more.push(path);
  }
  if (more.length === 0) return snapshot;
  return {
    ...snapshot,
    uncaptured: mergeUncaptured(snapshot.uncaptured, more),
    leftOut: Math.max(1, snapshot.leftOut),
  };
}

/** The newest state of `path` or of a tree above it. */
export function newestState(trees: readonly CapturedTree[], path: string) {
  return trees
    .filter((tree) => isWithin(path, tree.path))
    .map(({ path, exclude, states }) => ({ path, exclude, ...(states.at(-1) as CapturedState) }))
    .sort((left, right) => right.lastMs - left.lastMs)[0];
}

/**
 * The time of the files that a snapshot holds. One that was taken when a capture found losses, and before that stored
 * them, shows the tree as the previous capture saw it.
 */
export function contentTimeOf({ path, timeMs, role }: Snapshot, captures: readonly CapturedTree[] | undefined): number {
  if (!role || role.is === "restore point") return timeMs;
  return Math.min(timeMs, newestState(capturedUntil(captures, timeMs) ?? [], path)?.lastMs ?? timeMs);
}
