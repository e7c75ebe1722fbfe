/**
 * Reads the revisions of paths from the packs, and computes for retention how long each was current. A change makes one
 * revision, or two if it also records an earlier write by an external program.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import { isBaseAtAnySize } from "../../model/delta.js";
import { isOperationId } from "../../model/operation.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { FIRST_MS } from "../../read/query/timeline.js";
import type { PackedHead } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { keepingAlarmOf } from "../manifest/alarm-retention.js";
import { pinsOf } from "../manifest/deleted.js";
import { type ListedPack, type Manifest, packsOf } from "../manifest/manifest.js";
import { manifestAt, type PathManifest } from "../manifest/path-manifest.js";
import type { Lifetime } from "../manifest/policy.js";
import { type GenerationRange, isInSnapshot } from "../manifest/snapshot-retention.js";
import { fromPack, isPackDamage } from "../packs/failures.js";
import type { CoveredRange, PackedChange, PackedPath } from "../packs/pack.js";
import { joinRanges } from "../packs/packed-change.js";
import type { Throttle } from "../packs/throttle.js";
import { OvertakenError, recordSizeOf, revisionRangeOf } from "../writers/new-pack.js";

/** A packed change, or a range of removed ones. */
export interface RevisionRange
  extends Pick<CoveredRange, "first" | "last" | "firstTimeMs">,
    Pick<PathChange, "movedFrom" | "movedTo"> {
  /** The pack that has the change; undefined for removed ones. */
  readonly pack: string | undefined;
  readonly sizeBytes: number;
  /** The generation in which its first revision was packed. */
  readonly generation: number;
  /** If an external program made the first revision: when the service detected that. */
  readonly foundMs?: number | undefined;
  /** Whether the change must not push other changes out of retention (see minor-changes.ts). */
  readonly isMinor?: boolean;
  /** Whether the content can be the base of a delta however small it is (`isBaseAtAnySize`). */
  readonly mayBeDeltaBase?: boolean;
}

/** A change that retention does not keep. */
export interface ExpiredChange extends Lifetime, GenerationRange, Pick<RevisionRange, "mayBeDeltaBase"> {
  readonly path: FilePath;
  readonly pack: string;
  /**
   * Set in a captured tree if an external program made the next change: the time at which that was detected.
   * Point-in-time reads return this change for all times until then.
   */
  readonly untilFoundMs?: number | undefined;
}

export const foundMsOf = ({ changes: [change], timeMs }: OperationRecord): number | undefined =>
  change?.captured || change?.external ? timeMs : undefined;

export const isPinned = (manifest: Manifest, { path, first, last }: ExpiredChange): boolean =>
  pinsOf(manifest, path).some(({ revision }) => revision === first || revision === last);

/**
 * Whether a change is pinned, is in a snapshot, or is under a "hold", which protects the revisions that a running
 * restore reads.
 */
export function isProtected(manifest: PathManifest, change: ExpiredChange): boolean {
  const untilMs = Math.max(change.untilMs, change.untilFoundMs ?? 0);
  return (
    isPinned(manifest, change) ||
    manifest.holds.some((hold) => isWithin(change.path, hold.path) && untilMs >= hold.timeMs) ||
    isInSnapshot(manifest, change)
  );
}

/** As `isProtected`, but also with what open alarms keep from retention alone. */
export const isKeptFromRetention = (manifest: PathManifest, change: ExpiredChange): boolean =>
  isProtected(manifest, change) || keepingAlarmOf(manifest, change.untilFoundMs) !== undefined;

/** Returns a path's manifest without those snapshots and holds that a caller overrides. */
export type Keepers = (manifest: PathManifest) => PathManifest;

/**
 * Checks at commit time that `expired` may still be removed. Throws OvertakenError if the policies have changed, or a
 * new pin, hold or snapshot protects a change. The user who added that protection already relies on it (H4).
 */
export async function assertStillExpired(
  { archive }: Pick<HistoryDependencies, "archive">,
  now: Manifest,
  policies: Manifest["policies"] | undefined,
  expired: readonly ExpiredChange[],
  keepers: Keepers = (all) => all,
): Promise<void> {
  if (expired.length === 0) return;
  if (JSON.stringify(now.policies) !== JSON.stringify(policies)) throw new OvertakenError();
  for (const [path, changes] of Map.groupBy(expired, (each) => each.path)) {
    const manifest = keepers(await manifestAt(archive.manifests, now, path));
    if (changes.some((change) => isProtected(manifest, change))) throw new OvertakenError();
    await yieldIfDue();
  }
}

export const revisionsIn = (ranges: readonly Pick<Lifetime, "first" | "last">[]): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);

/**
 * The changes of a path that retention may evaluate, with their lifetimes, newest first. No change is packed before its
 * predecessor (H11). So a revision that is missing from `ranges` is lost, and the later ones count as usual (I18).
 */
export function lifetimesOf(
  { isCaptured }: Pick<PathManifest, "isCaptured">,
  path: FilePath,
  ranges: readonly RevisionRange[],
): ExpiredChange[] {
  const lifetimes: ExpiredChange[] = [];
  let untilMs = LAST_MS;
  let untilGeneration = Number.POSITIVE_INFINITY;
  let untilFoundMs: number | undefined;
  for (const { first, last, firstTimeMs, pack, sizeBytes, generation, foundMs, mayBeDeltaBase } of ranges.toSorted(
    (left, right) => right.first - left.first,
  )) {
    // After a clock error, the next revision may be dated before this one. `untilMs` then takes the later of both
    // dates, so that this revision does not expire early.
    if (pack)
      lifetimes.push({
        path,
        pack,
        first,
        last,
        sizeBytes,
        fromMs: firstTimeMs,
        untilMs: Math.max(untilMs, firstTimeMs),
        generation,
        untilGeneration,
        ...(mayBeDeltaBase && { mayBeDeltaBase }),
        ...(isCaptured && untilFoundMs && { untilFoundMs }),
      });
    untilFoundMs = foundMs;
    untilGeneration = generation;
    if (firstTimeMs >= FIRST_MS) untilMs = firstTimeMs;
  }
  return lifetimes;
}

const LAST_MS = Date.UTC(9999, 0);

/** Yields each path of a pack with its revision ranges. Damage is reported and skipped. */
export async function* pathsOf(
  dependencies: HistoryDependencies,
  pack: ListedPack,
  throttle: Throttle,
): AsyncGenerator<{ path: FilePath; ranges: RevisionRange[] }> {
  let damage: Error | undefined;
  const onDamage = (error: Error): void => {
    damage ??= error;
  };
  try {
    for await (const held of dependencies.archive.packs.paths(pack, { throttle, onDamage }))
      yield { path: held.path, ranges: revisionRangesOf(held, pack) };
    if (damage) throw damage;
  } catch (error) {
    await passOver(dependencies, pack, error);
  }
}

/**
 * Collects the packed revision ranges of one path. It starts at the pack with `head`, the newest change. Each range
 * names the operation before it, which leads to the next pack. All packs are searched only if that chain breaks. Damage
 * is reported and skipped.
 */
export async function packedPath(
  dependencies: HistoryDependencies,
  manifest: Manifest,
  path: FilePath,
  head: PackedHead | undefined,
  throttle: Throttle,
): Promise<{ ranges: RevisionRange[]; holders: ListedPack[]; isWhole: boolean }> {
  const found: RevisionRange[][] = [];
  const ranges: CoveredRange[] = [];
  const asked = new Set<ListedPack>();
  const holders: ListedPack[] = [];
  let isWhole = true;
  const packs = dependencies.archive.packs.hints.candidates(manifest.packs, path);
  for (let operation = head?.operation; asked.size < packs.length; ) {
    const likely = operation && isOperationId(operation) ? packsOf({ packs }, operation) : [];
    for (const pack of likely.some((each) => !asked.has(each)) ? likely : packs) {
      if (asked.has(pack)) continue;
      asked.add(pack);
      const held = await dependencies.archive.packs.path(pack, path).catch(async (error: unknown) => {
        await passOver(dependencies, pack, error);
        isWhole = false;
      });
      await throttle.spend(CHANGE_BYTES * (held?.changes.length ?? 0));
      if (!held) continue;
      found.push(revisionRangesOf(held, pack));
      holders.push(pack);
      for (const range of held.ranges) ranges.push(range);
    }
    const newest = joinRanges(ranges, () => true).at(-1);
    if (newest?.first === 1 && newest.last === head?.revision) break;
    operation = newest?.baseOperation;
  }
  return { ranges: found.flat(), holders, isWhole };
}

/** The approximate size of a packed change's record, which each read counts against the throttle. */
const CHANGE_BYTES = 150;

export const revisionRangesOf = (
  { ranges, changes }: Pick<PackedPath, "ranges"> & { changes: readonly Pick<PackedChange, "record" | "generation">[] },
  { name }: Pick<ListedPack, "name">,
): RevisionRange[] => [
  ...changes.map(({ record, generation }) => ({
    ...revisionRangeOf(record),
    pack: name,
    sizeBytes: recordSizeOf(record),
    foundMs: foundMsOf(record),
    movedFrom: record.changes[0]?.movedFrom,
    movedTo: record.changes[0]?.movedTo,
    isMinor: isMinorChange(record),
    mayBeDeltaBase: record.changes.some(({ content }) => isBaseAtAnySize(content)),
    generation: generation ?? 0,
  })),
  ...ranges
    .filter(({ isRemoved }) => isRemoved)
    .map((gap) => ({ ...gap, pack: undefined, sizeBytes: 0, generation: gap.firstGeneration ?? 0 })),
];

/** Reports a damaged pack. Throws any other error, and OvertakenError for a pack that is no longer in the manifest. */
async function passOver({ archive, warn }: HistoryDependencies, pack: ListedPack, error: unknown): Promise<void> {
  const { manifest } = await archive.manifests.current();
  if (!manifest.packs.some(({ name }) => name === pack.name)) throw new OvertakenError();
  if (!isPackDamage(error)) throw error;
  warn("retention passes over a damaged pack", fromPack(error));
}

/** See `MinorChanges`. */
export const isMinorChange = ({ changes }: OperationRecord): boolean =>
  changes.some(({ content, captured, external }) => !external && (content?.isUnsteady || captured?.isMinor));
