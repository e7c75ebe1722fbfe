/**
 * A capture stores the current files of a tree in the history. The catalog records each completed capture as a
 * "state": its times, and the paths that it could not store (`uncaptured`). This file keeps the list of a tree
 * small, by merging old states (docs/internals/captured-states.md).
 */

import { LimitExceededError } from "../../errors/index.js";
import {
  type CapturedState,
  type CapturedTree,
  capturedUntil,
  type UncapturedPaths,
} from "../../model/captured-state.js";
import { isWithin } from "../../model/paths/path.js";
import { isCaptured, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { withRecords } from "../manifest/catalog-changes.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { Uncaptured } from "./uncaptured.js";

/** The most states of one tree, and their size. Each capture writes them all. A state takes about 200 bytes. */
export const STATES_MAX = 100;
export const BYTES_MAX = 64 * 1024;
/** The most captured trees on a volume. A tree counts once for each list of excludes with which it was captured. */
export const TREES_MAX = 1_000_000;
/** This many of a tree's newest states are merged last, since users pick restore points from them. */
const RECENT = 20;
const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);
const lacksSame = (one: UncapturedPaths, other: UncapturedPaths): boolean =>
  one.leftOut === other.leftOut && isSame(one.uncaptured, other.uncaptured);

/** Adds the state of a capture. If it recorded no change (`isIdle`), it extends the previous state where possible. */
export function withState(tree: CapturedTree, state: CapturedState, isIdle: boolean): CapturedTree {
  const last = tree.states.at(-1);
  const states =
    last && isIdle && last.lastMs <= state.timeMs && lacksSame(last, state)
      ? tree.states.with(-1, { ...last, lastMs: state.lastMs })
      : [...tree.states, state].sort((left, right) => left.timeMs - right.timeMs);
  return bounded({ ...tree, states });
}

/** As `withState`, for the catalog of a manifest. Throws past the limit on trees. */
export async function withCapture(
  manifests: Manifests,
  manifest: Manifest,
  { path, exclude }: Omit<CapturedTree, "states">,
  state: CapturedState,
  isIdle: boolean,
): Promise<Manifest> {
  const before = (await manifests.catalogOf(manifest).capturesOf(path)).filter((each) => isSame(each.exclude, exclude));
  if (before.length === 0 && manifest.catalog.totals.trees >= TREES_MAX) {
    const advice = "purge trees that are deleted, or capture a directory above them";
    throw new LimitExceededError({ field: "path", limit: `${TREES_MAX} captured trees on one volume`, advice });
  }
  const after = [withState(before[0] ?? { path, exclude, states: [] }, state, isIdle)];
  return await withRecords(manifests, manifest, { captures: { before, after } });
}

function bounded(first: CapturedTree): CapturedTree {
  let tree = first;
  const isLarge = ({ states }: CapturedTree): boolean =>
    states.length > STATES_MAX || (states.length > 1 && Buffer.byteLength(JSON.stringify(states)) > BYTES_MAX);
  while (isLarge(tree)) tree = shorter(tree);
  return tree;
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
    marked.push((await globsOf(tree).selects(path)) ? bounded({ ...tree, states }) : tree);
  }
  return marked;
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
export function contentTimeOf({ path, timeMs, role }: Snapshot, captures: readonly CapturedTree[] = []): number {
  if (!role || role.is === "restore point") return timeMs;
  return Math.min(timeMs, newestState(capturedUntil(captures, timeMs), path)?.lastMs ?? timeMs);
}
