/** What retention keeps so that the history of a moved file stays in one piece. */

import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { MoveEnd } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type Manifest, packsOf } from "../manifest/manifest.js";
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
 * Lets the newest move to a path stand for the file's time under its old name. Rules that keep the start of a period then
 * keep the move for as long as they reach back to before it, and with it the way to the revisions that they keep there.
 */
function withFormerTime(lifetimes: ExpiredChange[], ranges: readonly RevisionRange[]): ExpiredChange[] {
  const arrival = arrivalIn(ranges);
  if (!arrival || arrival.movedFrom!.revision < 2) return lifetimes;
  return lifetimes.map((each) => (each.last === arrival.last ? { ...each, fromMs: 1 } : each));
}

/** All the time for which readers of the past get each change. */
export function withAllTimes(lifetimes: ExpiredChange[], ranges: readonly RevisionRange[]): ExpiredChange[] {
  const former = withFormerTime(lifetimes, ranges);
  if (!former.some(({ untilFoundMs }) => untilFoundMs)) return former;
  return former.map((each) => ({ ...each, untilMs: Math.max(each.untilMs, each.untilFoundMs ?? 0) }));
}

/** As `expiredOf`. A change that stays only for those other times uses none of the bytes that older revisions may take. */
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
      // A file that had this name before, and was moved away, is another one.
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

/** Whether the path of `head` was moved away, and the revision that this made is still kept. It then is not deleted. */
export async function livesOn({ archive }: HistoryDependencies, head: HeadEntry): Promise<boolean> {
  const changeAt = async (manifest: Manifest, path: FilePath, revision: number, operation: OperationId) => {
    for (const pack of archive.packs.hints.likeliest(packsOf(manifest, operation), path)) {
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
    // The pack is damaged or was replaced. The path is due again later.
    if (!isPackDamage(error)) throw error;
    return true;
  }
}
