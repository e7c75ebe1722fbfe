import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import type { Volume } from "../../volume/volume.js";
import { statMember, touchMember } from "../journal/members.js";

/**
 * The tolerated difference between this host's clock and the volume's. If reading the volume's clock takes longer than
 * half of this, the reading is too imprecise and is discarded.
 */
export const DIFFERENCE_MS_MAX = 10_000;
/** How long a clock that agreed with the volume's is trusted until the next comparison. */
const RECHECK_MS = 60_000;
/** The shortest time between two comparisons while the clocks differ. */
const CHECK_INTERVAL_MS_MIN = 1_000;
/** The largest clock skew between replicas that `timeAfter` compensates for. */
const SKEW_MS_MAX = 1_000;

/**
 * Returns the timestamp for a new revision. `basesMs` are the timestamps of the revisions that it replaces. The result
 * is `nowMs`, raised if necessary to exceed them, so that a path's timestamps increase despite clock skew. A timestamp
 * more than `SKEW_MS_MAX` in the future came from a wrong clock, and is ignored.
 */
export const timeAfter = (nowMs: number, basesMs: readonly number[]): number =>
  Math.max(nowMs, ...basesMs.filter((each) => each - nowMs <= SKEW_MS_MAX).map((each) => each + 1));

/** Receives what `Clock` finds out about wrong clocks. */
export interface ClockReport {
  /** This host's clock is ahead of the volume's; behind it if `aheadMs` is negative. */
  differs(aheadMs: number): void;
  /** This host's clock agrees with the volume's. */
  agrees(): void;
  /** A revision is dated in the future, so the clock of the replica that made it was wrong. */
  ahead(revision: { operation: OperationId; path: FilePath; revision: number; aheadMs: number }): void;
}

/**
 * The clock that dates revisions. It reads the volume's clock by touching a file and reading its ctime, which no
 * program can set. If that time differs from this process's clock, a local volume's time wins, because it comes from
 * the kernel. On a network volume either machine may be wrong, so the process's clock is used.
 */
export class Clock {
  /** The time that the last comparison found, and the monotonic clock's reading then. */
  private seen: { readonly timeMs: number; readonly atMs: number } | undefined;

  /** Whether the clocks differed at the last comparison. Then the next one comes sooner, to notice a correction. */
  private differed = false;

  constructor(
    private readonly volume: Volume,
    /** This process's id. It names the heartbeat file that is touched to read the volume's clock. */
    private readonly own: IncarnationId,
    private readonly report: ClockReport,
  ) {}

  /**
   * The current time. Compares the clocks only when this process's clock has jumped, or when the last comparison is too
   * old.
   */
  async nowMs(): Promise<number> {
    const ageMs = performance.now() - (this.seen?.atMs ?? Number.NEGATIVE_INFINITY);
    const isDue = this.isRight() && !this.differed ? ageMs > RECHECK_MS : ageMs > CHECK_INTERVAL_MS_MIN;
    if (isDue) await this.check();
    const { seen } = this;
    if (this.isRight() || !seen) return Date.now();
    // This process's clock is wrong, so use the volume's time. `expectedMs` extrapolates it from the last comparison,
    // but runs behind by that comparison's latency, and could date a change before its request. So also read the
    // volume's clock again.
    const volumeMs = this.volume.kind === "local" ? await this.volumeMs().catch(() => undefined) : undefined;
    return Math.max(this.expectedMs(seen), volumeMs ?? 0);
  }

  /** Reports the revision that a change is about to replace, if it is dated in the future. */
  meet({ operation, timeMs }: OperationRecord, { path, revision }: PathChange, nowMs: number): void {
    const aheadMs = timeMs - nowMs;
    if (aheadMs > DIFFERENCE_MS_MAX) this.report.ahead({ operation, path, revision, aheadMs });
  }

  private isRight(): boolean {
    return this.seen !== undefined && Math.abs(Date.now() - this.expectedMs(this.seen)) <= DIFFERENCE_MS_MAX;
  }

  private expectedMs({ timeMs, atMs }: NonNullable<typeof this.seen>): number {
    return Math.round(timeMs + performance.now() - atMs);
  }

  /** Compares the clocks; never throws. If the volume fails or answers too late, this process's clock is used. */
  async check(): Promise<void> {
    const askedMs = performance.now();
    const volumeMs = await this.volumeMs().catch(() => undefined);
    const atMs = performance.now();
    const nowMs = Date.now();
    this.seen = { timeMs: nowMs, atMs };
    if (volumeMs === undefined || atMs - askedMs > DIFFERENCE_MS_MAX / 2) return;
    this.differed = Math.abs(nowMs - volumeMs) > DIFFERENCE_MS_MAX;
    if (!this.differed) return this.report.agrees();
    this.report.differs(nowMs - volumeMs);
    if (this.volume.kind === "local") this.seen = { timeMs: volumeMs, atMs };
  }

  private async volumeMs(): Promise<number | undefined> {
    await touchMember(this.volume, this.own);
    const stats = await statMember(this.volume, this.own);
    return stats && Number(stats.ctimeNs / 1_000_000n);
  }
}
