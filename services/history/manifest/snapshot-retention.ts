/** What snapshots need of the manifest and of retention. */
import { isWithin } from "../../model/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { Manifest } from "./manifest.js";

/** The generations in which a change was the newest of its path: [generation, untilGeneration). */
export interface GenerationRange {
  readonly path: string;
  readonly generation: number;
  readonly untilGeneration: number;
}

const holds = (
  keeper: { readonly path: string; readonly generation?: number | undefined },
  change: GenerationRange,
): boolean =>
  keeper.generation !== undefined &&
  change.generation <= keeper.generation &&
  keeper.generation < change.untilGeneration &&
  isWithin(change.path, keeper.path);

export const snapshotsWith = ({ snapshots = [] }: Manifest, change: GenerationRange): Snapshot[] =>
  snapshots.filter((snapshot) => holds(snapshot, change));

/** Whether a snapshot has the change, or a restore or export still reads from one that had it. */
export const isInSnapshot = (manifest: Manifest, change: GenerationRange): boolean =>
  manifest.snapshots?.some((each) => holds(each, change)) || manifest.holds.some((each) => holds(each, change));

/** Whether a snapshot needs a deleted path that has these changes. One that has only the deletion does not. */
export const needsDeleted = (manifest: Manifest, changes: readonly GenerationRange[]): boolean =>
  changes.some((change) => Number.isFinite(change.untilGeneration) && isInSnapshot(manifest, change));

/** The manifest without the snapshots for which `isGone` is true. Without any, it lacks the field. */
function withoutSnapshots(manifest: Manifest, isGone: (snapshot: Snapshot) => boolean): Manifest {
  if (!manifest.snapshots?.some(isGone)) return manifest;
  const kept = manifest.snapshots.filter((each) => !isGone(each));
  return { ...manifest, snapshots: kept.length > 0 ? kept : undefined };
}

export const withoutExpired = (manifest: Manifest, nowMs: number): Manifest =>
  withoutSnapshots(manifest, ({ expireMs }) => expireMs !== undefined && expireMs <= nowMs);

/**
 * Whether an update adds changes that bypass the journals (a capture or large transaction) while a snapshot's
 * consistent cut is marked. Such changes cannot be ordered relative to the cut.
 */
export function invalidatesCut(before: Manifest, after: Manifest): boolean {
  if (!after.instant?.struck || changesIn(after) <= changesIn(before)) return false;
  return Object.entries(after.journals).every(
    ([name, { at }]) => at.sequence <= (before.journals[name]?.at.sequence ?? 0),
  );
}

const changesIn = ({ packs }: Manifest): number => packs.reduce((sum, { changes }) => sum + changes, 0);
