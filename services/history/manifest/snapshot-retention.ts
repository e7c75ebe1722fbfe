/**
 * Decides which changes retention must keep for snapshots. A snapshot is a tree and a generation (version number) of
 * the manifest. For each path in the tree, it contains the change that was the newest in that generation.
 */

import { type ErasedPaths, isErased } from "../../model/erased-paths.js";
import { isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { firstOf } from "../catalog/entries.js";
import type { Manifest } from "./manifest.js";
import type { PathManifest } from "./path-manifest.js";

/** The generations in which a change was the newest of its path: [generation, untilGeneration). */
export interface GenerationRange {
  readonly path: string;
  readonly generation: number;
  readonly untilGeneration: number;
}

const holds = (
  keeper: {
    readonly path: string;
    readonly generation?: number | undefined;
    readonly erased?: ErasedPaths | undefined;
  },
  change: GenerationRange,
): boolean =>
  keeper.generation !== undefined &&
  change.generation <= keeper.generation &&
  keeper.generation < change.untilGeneration &&
  isWithin(change.path, keeper.path) &&
  !isErased(keeper.erased, change.path);

/** The snapshots whose generation is in the range. */
function snapshotsDuring({ snapshots }: PathManifest, range: GenerationRange): Snapshot[] {
  const firstFrom = (least: number): number => firstOf(snapshots, ({ generation }) => generation < least);
  return snapshots.slice(firstFrom(range.generation), firstFrom(range.untilGeneration));
}

export const snapshotsWith = (manifest: PathManifest, change: GenerationRange): Snapshot[] =>
  snapshotsDuring(manifest, change).filter((snapshot) => holds(snapshot, change));

/**
 * Whether a snapshot contains the change. That includes a deleted snapshot that a restore or export is still reading.
 */
export const isInSnapshot = (manifest: PathManifest, change: GenerationRange): boolean =>
  snapshotsDuring(manifest, change).some((each) => holds(each, change)) ||
  manifest.holds.some((each) => holds(each, change));

/**
 * Whether a snapshot needs the history of a deleted path, given all its `changes`. A snapshot that contains only the
 * final deletion does not need it.
 */
export const needsDeleted = (manifest: PathManifest, changes: readonly GenerationRange[]): boolean =>
  changes.some((change) => Number.isFinite(change.untilGeneration) && isInSnapshot(manifest, change));

/**
 * Whether a manifest update invalidates the snapshot in progress. The snapshot must contain exactly the changes before
 * its consistent cut (`instant`), which is a position in each journal. Captures and large transactions add packs
 * without a journal. If they do so after the cut is fixed (`struck`), the snapshot would wrongly contain them. Such an
 * update is recognized by adding changes while no journal position advances.
 */
export function invalidatesCut(before: Manifest, after: Manifest): boolean {
  if (!after.instant?.struck || changesIn(after) <= changesIn(before)) return false;
  return Object.entries(after.journals).every(
    ([name, { at }]) => at.sequence <= (before.journals[name]?.at.sequence ?? 0),
  );
}

const changesIn = ({ packs }: Manifest): number => packs.reduce((sum, { changes }) => sum + changes, 0);
