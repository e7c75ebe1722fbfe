import { VolumeFullError } from "../../errors/index.js";
import { fromReserve, isFull } from "../../volume/reserve/reserve-use.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, PackTally } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";
import type { ExpiredChange } from "../retention/retention.js";
import { packBytesOf } from "./step-size.js";

/** After a step has run out of disk space, its size is multiplied by this factor, down to STEP_BYTES_MIN. */
const SHRINK = 1 / 4;
const STEP_BYTES_MIN = 16 * 1024;
const STEP_BYTES_MAX = 64 * 1024 * 1024;

/** What the parts of one run share. */
export interface CompactionRun {
  readonly steps: StepSizer;
  readonly throttle: Throttle;
  readonly nowMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Adapts the steps of one compaction run to the free space. A step writes new files before it removes old ones. So it
 * must fit into the "reserve", disk space that is preallocated for use on a full volume (I20).
 *
 * Normally steps write into ordinary free space. After the first out-of-space error the run is "tight": steps write
 * into the reserve, merge no packs, leave large contents in their separate files, and skip expired revisions. Each
 * further failure makes them smaller.
 */
export class StepSizer {
  isTight = false;
  /** Set if the run applies retention. Tight steps then leave out what has expired in `tree`, and report that. */
  expiry: { readonly tree: string; onRemoved(change: ExpiredChange): void } | undefined;
  /**
   * How much a tight step with `expiry` reads, as a multiple of the pack size limit. It can read more than fits into a
   * pack, because it drops expired records. Few large steps are better than many small ones, since the reserve has a
   * limited number of files and each step takes some. `shrink` lowers the factor if too little has expired.
   */
  private reach = 16;
  /** The most that a step copies from journals. */
  recordBytesMax = Number.POSITIVE_INFINITY;

  constructor(private readonly dependencies: Pick<HistoryDependencies, "reserve">) {}

  get packBytesMax(): number {
    return packBytesOf(this.dependencies.reserve);
  }

  run<T>(step: () => Promise<T>): Promise<T> {
    return this.isTight ? fromReserve(step) : step();
  }

  /** Switches to tight steps at the first out-of-space error. Returns whether to retry. */
  tighten(error: unknown): boolean {
    if (!isFull(error) || this.isTight) return false;
    this.isTight = true;
    return true;
  }

  /** Reduces the step size after another out-of-space error. Returns whether to retry. */
  shrink(error: unknown): boolean {
    if (!isFull(error) || this.recordBytesMax <= STEP_BYTES_MIN) return false;
    if (this.contentBytesMax > this.packBytesMax) this.reach *= SHRINK;
    else this.recordBytesMax = SHRINK * Math.min(this.recordBytesMax, this.packBytesMax, STEP_BYTES_MAX);
    return true;
  }

  /** The most that the contents of a step's records may add up to, the expired ones included. */
  get contentBytesMax(): number {
    return this.packBytesMax * (this.isTight && this.expiry ? this.reach : 1);
  }

  /** Throws, before anything is written, if a step enlarged by `reach` retains more than fits into a pack. */
  assertFits(keptBytes: number): void {
    if (this.contentBytesMax > this.packBytesMax && keptBytes > this.packBytesMax) throw new VolumeFullError(undefined);
  }

  /** Resets the limit on record bytes. Call this after freeing space. */
  widen(): void {
    this.recordBytesMax = Number.POSITIVE_INFINITY;
  }

  /** The largest pack that a merge may write. A merge frees little, so it may use only half of the free space. */
  async mergeBytesMax(): Promise<number> {
    return this.isTight ? 0 : Math.min(this.packBytesMax, (await this.dependencies.reserve.freeBytes()) / 2);
  }

  /** Whether the run is tight, and the free space outside the reserve is too small for one step. */
  async isLowOnSpace(): Promise<boolean> {
    return this.isTight && (await this.dependencies.reserve.freeBytes()) < this.packBytesMax;
  }

  /**
   * Whether to copy into a pack the contents that `packs` have left in separate object files while the volume was full.
   * That requires free space of twice their size.
   */
  async mayGather(packs: readonly ListedPack[]): Promise<boolean> {
    const looseBytes = packs.reduce((sum, pack) => sum + (pack.looseBytes ?? 0), 0);
    return looseBytes > 0 && !this.isTight && (await this.dependencies.reserve.freeBytes()) > 2 * looseBytes;
  }
}

/** About how much a rewrite of `packs` has to write. */
export function keptBytesOf(
  packs: readonly ListedPack[],
  expiredIn: (pack: ListedPack) => PackTally | undefined,
): number {
  let keptBytes = 0;
  for (const pack of packs)
    keptBytes += Math.min(pack.sizeBytes, pack.logicalBytes - (expiredIn(pack)?.sizeBytes ?? 0));
  return keptBytes;
}

export function noSpaceForCompaction(keptBytes: number, cause: unknown): VolumeFullError {
  const mib = Math.ceil(keptBytes / 1024 ** 2) || 1;
  const what = `One pack cannot be pruned: what has to be copied out of it, about ${mib} MiB or a whole file, fits neither into the volume nor into its reserve. Other packs may have been pruned.`;
  const advice = "choose a policy that keeps less, delete files or free other space, then try again";
  const error = new VolumeFullError(cause);
  return Object.assign(error, { message: `${what} To go on, ${advice}.` });
}
