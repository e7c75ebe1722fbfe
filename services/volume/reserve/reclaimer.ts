import { SingleFlight } from "../../model/async/serial.js";
import { waitFor } from "../../model/async/waiting.js";
import type { Capacity, Volume } from "../volume.js";
import { headroomOf } from "./reserve-size.js";
import { isFull, withoutReserve } from "./reserve-use.js";

/** What a change of unknown size is first assumed to need. Each further attempt assumes `GROWTH` times as much. */
const GUESS_BYTES = 1024 * 1024;
const GROWTH = 8;
/** How often a write that finds the volume full is repeated. */
export const RECLAIMS_MAX = 7;
/** Uploads may write this part of the free space before it is measured again, since other writers take space, too. */
const UNMEASURED_PART = 1 / 8;
const UNMEASURED_BYTES_MIN = 256 * 1024;
/** While no write needs the space, the client of a broken upload gets this long to resume it. */
const RESUME_MS = 30_000;
/** How long a write waits for retention, which then goes on alone. It is a third of the clients' default deadline. */
const RETENTION_WAIT_MS_MAX = 10_000;
/** The pause after a run of retention that has removed nothing: a multiple of its duration, and a minimum. */
const PAUSE_FACTOR = 20;
const PAUSE_MS_MIN = 2_000;

/** The bytes that nobody wants. Each function returns whether it has removed any. */
export interface Unwanted {
  /** Removes uploads that were abandoned at least `idleMs` ago, the oldest first, until they add up to `bytes`. */
  removeUploads(bytes: number, idleMs: number): Promise<boolean>;
  /** Removes the revisions that the policies have given up, and no others. */
  applyRetention(): Promise<boolean>;
}

/** Runs a write of `bytes` to an upload's file. `write` must be idempotent. */
export type WithRoom = <T>(bytes: number, write: () => Promise<T>) => Promise<T>;

/**
 * Frees space before a write is refused: first that of abandoned uploads, and then that of expired revisions. A change
 * that meets a full volume is repeated afterwards. The commit of an upload cannot be repeated, so uploads keep some
 * headroom free while they are received, and make room for their stored copy before they commit.
 */
export class Reclaimer {
  /** Grows with each removal, so that a write can tell whether space was freed since it began. */
  removals = 0;
  private unmeasuredBytes = 0;
  private retentionDueMs = 0;
  private readonly removing = new SingleFlight();
  private readonly retaining = new SingleFlight();

  constructor(
    private readonly volume: Volume,
    private readonly unwanted: Unwanted,
    private readonly warn: (what: string, error: unknown) => void,
  ) {}

  /**
   * Keeps the headroom free for writes that are not repeated, such as those of other programs. Call it periodically.
   */
  async poll(): Promise<void> {
    const { missingBytes } = await this.measure(0);
    if (missingBytes > 0) await this.removeUploads(missingBytes, RESUME_MS);
  }

  /**
   * Frees space for a write that has found the volume full, and was repeated `times` times before. `removals` is the
   * count from when it began. Returns whether to repeat it.
   */
  async reclaim(removals: number, times: number, signal?: AbortSignal): Promise<boolean> {
    // A quota of a network volume may not show as missing space, so some bytes are removed in any case.
    if (this.removals === removals) await this.free(0, GUESS_BYTES * GROWTH ** times, signal);
    return this.removals !== removals && !signal?.aborted;
  }

  /** Frees what it can, if `bytes` and the headroom do not fit. */
  async expect(bytes: number, signal?: AbortSignal): Promise<void> {
    this.unmeasuredBytes -= bytes;
    if (this.unmeasuredBytes < 0) await this.free(bytes, 0, signal);
  }

  readonly withRoom: WithRoom = async (bytes, write) => {
    await this.expect(bytes);
    for (let times = 0; ; times++) {
      const { removals } = this;
      try {
        return await write();
      } catch (error) {
        if (!isFull(error) || times === RECLAIMS_MAX || !(await this.reclaim(removals, times))) throw error;
        // On a network volume the error may belong to an earlier write, whose bytes a repetition would not bring back.
        if (this.volume.kind !== "local") throw error;
      }
    }
  };

  /**
   * Makes room for `bytes` and the headroom, and removes at least `bytesMin`. The write reports a volume that fails.
   */
  private async free(bytes: number, bytesMin: number, signal?: AbortSignal): Promise<void> {
    const { removals } = this;
    try {
      const { missingBytes, isTight } = await this.measure(bytes);
      if (missingBytes + bytesMin === 0) return;
      await this.removeUploads(Math.max(missingBytes, bytesMin), 0);
      // Retention is expensive, so it runs only if the uploads were not enough for a write that is about to fail.
      if (this.removals === removals && (isTight || bytesMin > 0))
        await waitFor(this.applyRetention(), RETENTION_WAIT_MS_MAX, signal);
    } catch (error) {
      this.warn("no space could be freed for a write", error);
    }
  }

  /** `missingBytes` is about the tree's file system, which has the uploads. `isTight` is about the history's, too. */
  private async measure(bytes: number): Promise<{ missingBytes: number; isTight: boolean }> {
    const { roots } = this.volume;
    const spaces = (roots ? [roots.tree, roots.history] : [this.volume]).flatMap((root) => root.space?.() ?? []);
    const all = await Promise.all(spaces.map((space) => space.capacity()));
    const spareOf = (capacity: Capacity, part = 1): number => capacity.freeBytes - bytes - part * headroomOf(capacity);
    const spares = all.map((capacity) => spareOf(capacity));
    this.unmeasuredBytes = Math.max(UNMEASURED_BYTES_MIN, UNMEASURED_PART * Math.min(...spares));
    return { missingBytes: Math.max(0, -(spares[0] ?? 0)), isTight: all.some((each) => spareOf(each, 1 / 4) < 0) };
  }

  private async removeUploads(bytes: number, idleMs: number): Promise<void> {
    const { removals } = this;
    // A run that is under way may spare more than this caller does. If it has removed some, they may be enough.
    await this.removing.underWay;
    if (this.removals !== removals) return;
    await this.removing.run(async () => {
      if (await this.unwanted.removeUploads(bytes, idleMs)) this.removals += 1;
    });
  }

  private applyRetention(): Promise<void> {
    return this.retaining.run(async () => {
      const startMs = performance.now();
      if (startMs < this.retentionDueMs) return;
      try {
        if (await withoutReserve(() => this.unwanted.applyRetention())) {
          this.removals += 1;
          return;
        }
      } catch (error) {
        if (!isFull(error)) this.warn("retention could not free space for a write", error);
      }
      const endMs = performance.now();
      this.retentionDueMs = endMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (endMs - startMs));
    });
  }
}
