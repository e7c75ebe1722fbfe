/**
 * A moved file has its older revisions under its old path. The change that records the move is the only link to them.
 * This file makes retention keep that link for as long as the older revisions are needed. The "lifetime" of a change is
 * the time during which it was the newest of its path.
 */

import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { MoveEnd } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type Manifest, spanning } from "../manifest/manifest.js";
import { expiredOf, type Policy } from "../manifest/policy.js";
import { isPackDamage } from "../packs/failures.js";
import { changeIn } from "../packs/packed-change.js";
import type { Throttle } from "../packs/throttle.js";
import { type ExpiredChange, packedPath, type RevisionRange } from "./retention.js";

/** How many earlier names of a file are searched for a pin. */
const NAMES_MAX = 64;

/** The newest change that brought the file from another path, at or before `revision`. */
const arrivalIn = (ranges: readonly RevisionRange[], revision = Number.POSITIVE_INFINITY): RevisionRange | undefined =>
  ranges.reduce<RevisionRange | undefined>(
    (newest, each) => (each.movedFrom && each.last <= revision && each.last > (newest?.last ?? 0) ? each : newest),
    undefined,
  );

/**
 * Extends the lifetime of the newest move into a path back to the beginning of time. A read of the file as of a time
 * before the move needs the move to find the old path. With the extension, a rule such as "daily for 30 days" keeps the
 * move as long as any of those 30 days lies before it.
 */
function withFormerTime(lifetimes: ExpiredChange[], ranges: readonly RevisionRange[]): ExpiredChange[] {
  const arrival = arrivalIn(ranges);
  if (!arrival || arrival.movedFrom!.revision < 2) return lifetimes;
  return lifetimes.map((each) => (each.last === arrival.last ? { ...each, fromMs: 1 } : each));
}

/**
 * Extends lifetimes to all times for which a point-in-time read needs the change. A move is needed for the times before
 * it. A change that an external program overwrote is needed until the overwrite was detected.
 */
export function withAllTimes(lifetimes: ExpiredChange[], ranges: readonly RevisionRange[]): ExpiredChange[] {
  const former = withFormerTime(lifetimes, ranges);
  if (!former.some(({ untilFoundMs }) => untilFoundMs)) return former;
  return former.map((each) => ({ ...each, untilMs: Math.max(each.untilMs, each.untilFoundMs ?? 0) }));
}

/**
 * As `expiredOf`, but a change expires only if it does so under both its real and its extended lifetime. Evaluating
 * only the extended lifetimes would not do: the additional changes that they keep would count towards the policy's
 * `bytesMax`, and could make other changes expire.
 */
export function expiredWithMove(
  policy: Policy,
  lifetimes: ExpiredChange[],
  ranges: readonly RevisionRange[],
  nowMs: number,
): ExpiredChange[] {
  const expired = expiredOf(policy, lifetimes, nowMs);
  const former = withAllTimes(lifetimes, ranges);
  if (former === lifetimes) return expired;
  const stillExpired = new Set(expiredOf(policy, former, nowMs).map(({ last }) => last));
  return expired.filter(({ last }) => stillExpired.has(last));
}

export class MoveLinks {
  private readonly pinned: ReadonlyMap<string, Manifest["pins"]>;

  constructor(
    private readonly dependencies: HistoryDependencies,
    { pins }: Manifest,
    private readonly throttle: Throttle,
  ) {
    this.pinned = Map.groupBy(pins, ({ path }) => path);
  }

  /** Those of the `expired` changes of one path that lead to a pinned revision under an earlier name. */
  async pinnedAmong(
    packs: Manifest,
    expired: readonly ExpiredChange[],
    ranges: readonly RevisionRange[],
  ): Promise<Set<ExpiredChange>> {
    const found = new Set<ExpiredChange>();
    if (this.pinned.size === 0 || expired.length === 0) return found;
    const sources = new Map(ranges.flatMap(({ last, movedFrom }) => (movedFrom ? [[last, movedFrom]] : [])));
    for (const change of expired) if (await this.leadsToPin(packs, sources.get(change.last))) found.add(change);
    return found;
  }

  private async leadsToPin(packs: Manifest, first: MoveEnd | undefined): Promise<boolean> {
    let source = first;
    for (let names = 0; source && names < NAMES_MAX; names++) {
      const { path, revision }: MoveEnd = source;
      const { ranges, isWhole } = await packedPath(this.dependencies, packs, path, undefined, this.throttle);
      // Ignore revisions up to an earlier move away from this name: they belong to a different file.
      const since = ranges.reduce(
        (most, { last, movedTo }) => (movedTo && last < revision ? Math.max(most, last) : most),
        0,
      );
      if (!isWhole || this.pinned.get(path)?.some((pin) => since < pin.revision && pin.revision <= revision))
        return true;
      const arrival = arrivalIn(ranges, revision);
      source = arrival && arrival.last > since ? arrival.movedFrom : undefined;
    }
    return false;
  }
}

/**
 * Whether the deletion `head` was really a move, and the revision that it made at the new path still exists. If so, the
 * old path must keep its history, which holds the earlier revisions of the moved file.
 */
export async function livesOn({ archive }: HistoryDependencies, head: HeadEntry): Promise<boolean> {
  const changeAt = async (manifest: Manifest, path: FilePath, revision: number, operation: OperationId) => {
    for (const pack of archive.packs.hints.likeliest(manifest.packs, path, spanning(operation))) {
      const found = await archive.packs.find(pack, path, { revision });
      if (found?.record.operation === operation) return changeIn(found);
    }
    return undefined;
  };
  const { manifest } = archive.manifests.known;
  try {
    const target = (await changeAt(manifest, head.path, head.revision, head.operation))?.movedTo;
    return (
      target !== undefined && (await changeAt(manifest, target.path, target.revision, head.operation)) !== undefined
    );
  } catch (error) {
    // If the pack is damaged or was replaced, keep the path for now. Retention checks it again later.
    if (!isPackDamage(error)) throw error;
    return true;
  }
}
