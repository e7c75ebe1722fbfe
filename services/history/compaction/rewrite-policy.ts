import type { HistoryLimits } from "../dependencies.js";
import type { ListedPack, PackTally } from "../manifest/manifest.js";

const DAY_MS = 24 * 3_600_000;
/** What is not worth a copy waits this many times `mirrorKeepMs`, within these bounds. */
const PATIENCE = { factor: 4, msMin: DAY_MS, msMax: 30 * DAY_MS };
/** About what a change takes in a pack besides its content. */
const RECORD_BYTES = 256;

const weightOf = ({ changes, sizeBytes }: Pick<PackTally, "changes" | "sizeBytes">): number =>
  sizeBytes + changes * RECORD_BYTES;

export const sizeOfAll = (packs: readonly ListedPack[]): number => packs.reduce((sum, each) => sum + each.sizeBytes, 0);

/**
 * A mirror gets each pack that is written, whole. So beside one, the background copies bytes only where that frees as
 * many, or after a long time (docs/internals/mirror.md). A prune, a purge and a full volume are not thrifty.
 */
export class RewritePolicy {
  /** What has happened before this time has waited long enough. */
  readonly overdueMs: number;

  private constructor(mirrorKeepMs: number, nowMs: number) {
    this.overdueMs = nowMs - Math.min(PATIENCE.msMax, Math.max(PATIENCE.msMin, PATIENCE.factor * mirrorKeepMs));
  }

  /** Undefined without a mirror. */
  static of({ mirrorUrl, mirrorKeepMs = 0 }: HistoryLimits, nowMs: number): RewritePolicy | undefined {
    return mirrorUrl === undefined ? undefined : new RewritePolicy(mirrorKeepMs, nowMs);
  }

  /** Whether half of `packs` goes, if each loses what `goingOf` says. All such copies are smaller than what was written. */
  isWorthwhile(packs: readonly ListedPack[], goingOf: (pack: ListedPack) => PackTally | undefined): boolean {
    let freedBytes = 0;
    for (const pack of packs) {
      const going = goingOf(pack);
      const whole = weightOf({ changes: pack.changes, sizeBytes: pack.logicalBytes });
      if (going) freedBytes += pack.sizeBytes * Math.min(1, weightOf(going) / Math.max(1, whole));
    }
    return 2 * freedBytes >= sizeOfAll(packs);
  }

  /** Whether the expired lenders in `sources` stay, because the packs of their heirs would have to be copied, too. */
  keepsDeltaBases(sources: readonly ListedPack[], dependentPacks: ReadonlySet<ListedPack>): boolean {
    if (sources.some(({ writtenMs }) => writtenMs < this.overdueMs)) return false;
    const others = [...dependentPacks].filter(
      (dependentPack) => !sources.some(({ name }) => name === dependentPack.name),
    );
    return 2 * sizeOfAll(others) > sizeOfAll(sources);
  }
}
