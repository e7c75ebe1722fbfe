/**
 * A capture scans a tree and records its files in the history, but it may miss paths, such as unreadable ones. For a
 * point (a past time or a snapshot), this file finds the relevant captures and their missed paths, and builds the
 * warnings for the user.
 */
import type { CapturedTrees, UncapturedPaths } from "../model/captured-state.js";
import { isWhole, partsIn } from "../model/snapshot.js";
import { type LastCapture, PointCaptures } from "../read/query/point-captures.js";
import type { Point } from "../read/query/timeline.js";

/** Adds to `point` the captures that determine the state of `tree` at that time. */
export async function withCaptures(point: Point, tree: string, trees: CapturedTrees): Promise<Point> {
  if (point.snapshot) return point;
  const captures = await PointCaptures.at(trees, tree, point);
  return { ...point, timeMs: captures.timeMs, ...(captures.isAnyCaptured && { captures }) };
}

/** The warning for a path that was not captured. The full message is `<path> <warning>`. */
export const uncapturedAt = (point: Point | undefined): string =>
  `could not be captured, so ${point?.snapshot ? "the snapshot" : "that state"} has only what was recorded of it before`;

/**
 * Whether a capture has recorded every path that the tree had at `point`. If not, some files may exist only on disk,
 * and a reader must also walk the live tree to find them.
 */
export const isWholeAt = (point: Point | undefined): boolean =>
  isWhole(point?.snapshot) || point?.captures?.isWhole === true;

/** The paths in `tree` that were not captured; `tree` itself if it lies below such a path. */
export async function uncapturedIn(tree: string, point: Point | undefined): Promise<string[]> {
  const { snapshot, captures } = point ?? {};
  const near = ({ uncaptured }: UncapturedPaths): string[] => partsIn(tree, uncaptured);
  const paths = new Set(snapshot && near(snapshot));
  for (const last of captures?.all ?? [])
    for (const path of near(last)) if ((await captures?.of(path)) === last) paths.add(path);
  return [...paths];
}

/**
 * The uncaptured paths that make a result incomplete. Empty for a snapshot that was deliberately made without a
 * capture.
 */
export const leftOutIn = async (tree: string, point: Point | undefined): Promise<string[]> =>
  point?.snapshot?.hasCapture === false ? [] : await uncapturedIn(tree, point);

/** The tree that a caller reads, and which paths it may be told of. */
export interface NoteScope {
  readonly tree: string;
  mayRead(path: string): boolean;
}

const UNSTEADY_NAMED_MAX = 10;

/** A one-line caveat for the whole result, or "". */
export const noteOn = (point: Point | undefined, scope: NoteScope): string =>
  [unsteadyNoteOn(point, scope), captureNoteOn(point)].filter(Boolean).join(" ");

function unsteadyNoteOn(point: Point | undefined, { tree, mayRead }: NoteScope): string {
  const { name, unsteadyDirectories = [] } = point?.snapshot ?? {};
  const parts = partsIn(tree, unsteadyDirectories);
  if (parts.length === 0) return "";
  const names = parts.filter((each) => mayRead(each)).map((each) => JSON.stringify(each || "."));
  const more = names.length > UNSTEADY_NAMED_MAX ? ` and ${names.length - UNSTEADY_NAMED_MAX} more` : "";
  const where = names.length > 0 ? `${names.slice(0, UNSTEADY_NAMED_MAX).join(", ")}${more}` : "the tree";
  return `The snapshot ${name} is unsteady: other programs kept changing ${where} while it was taken, so its files there may not belong together.`;
}

/** The part of that caveat about what captures have missed. It names no path, so it needs no permission check. */
export function captureNoteOn(point: Point | undefined): string {
  const { snapshot, captures } = point ?? {};
  // A stored snapshot may have the number of names that it could not store, but not their paths. So only a general
  // warning is possible.
  if (snapshot && snapshot.leftOut > 0 && snapshot.uncaptured.length === 0)
    return `The snapshot ${snapshot.name} has left out entries with names that could not be stored. They may be missing here.`;
  const earlier = captures?.all.filter(({ isAt }) => !isAt) ?? [];
  const oldest = earlier.at(-1);
  if (!point || !oldest) return "";
  const which = earlier.length > 1 || captures?.all[0] !== oldest ? "the last capture of each part" : nameOf(oldest);
  return `No capture is recorded at ${textOf(point.timeMs)}: this is the state that ${which} saw, with the changes made through Safefile since.`;
}

function nameOf({ timeMs, endMs, lastMs, foundMs, counts }: LastCapture): string {
  if (lastMs === endMs) return `the capture of ${textOf(timeMs)}`;
  if (foundMs === lastMs) return `the capture of ${textOf(lastMs)}`;
  return counts ? `the captures from ${textOf(timeMs)} to ${textOf(lastMs)}` : "the last capture before it";
}

const textOf = (timeMs: number): string => new Date(timeMs).toISOString();
