/**
 * A snapshot needs a "consistent cut": a position in each replica's journal, such that all positions stand for the same
 * moment. The protocol uses barriers (coordination/barrier.ts): numbers in the manifest that each replica acknowledges
 * once its earlier changes have ended.
 */

import { OverloadedError } from "../../errors/index.js";
import { pause } from "../../model/async/waiting.js";
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { tracedStage } from "../../monitoring/telemetry/stage-span.js";
import { membersOf } from "../../storage/journal/members.js";
import { namesIn } from "../../storage/protocol/names.js";
import { type Barrier, BarrierHeldError, unlessHeld } from "../coordination/barrier.js";
import { isClosed } from "../coordination/members.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";

/** How often a cut is attempted. An attempt fails if a replica dies or a capture commits a batch meanwhile. */
const ATTEMPTS_MAX = 20;
/**
 * The timeout of each step. It is long, because a replica must finish its running changes, which may be large, before
 * it acknowledges a barrier.
 */
const WAIT_MS_MAX = 600_000;
/**
 * How often packing is tried before the snapshot fails. All records before the cut have a final outcome, so only damage
 * can keep packing from reaching the cut.
 */
const PACKINGS_MAX = 3;
/**
 * After taking cuts back to back for SERIES_MS_MAX, a replica pauses for GAP_MS to give others a turn. Waiting replicas
 * poll every 100 ms, so they notice a gap of that length.
 */
const SERIES_MS_MAX = 1_000;
const GAP_MS = 200;

export interface CutSteps {
  /** Called when it is this cut's turn, before it is announced. */
  onBegun?(): void;
  /** Packs all resolved records. */
  compact(): Promise<void>;
  /** Returns the manifest to commit, given one whose packs hold exactly the changes before the cut. */
  use(manifest: Manifest): Manifest | Promise<Manifest>;
  /** Called when that manifest is durable, before the next cut's turn. */
  onCommitted?(): void;
  readonly signal?: AbortSignal | undefined;
}

/**
 * For each journal, the sequence number of its last record before the cut. Infinity means the whole journal, for a
 * replica that had ended before the cut.
 */
type Ends = ReadonlyMap<string, number>;

/**
 * Takes a consistent cut across all journals (`instant` in the manifest) without stopping writers. The result has every
 * change acknowledged before the cut, and none that took its batons (path ownership) after it (H17).
 *
 * A barrier alone is not enough, since replicas acknowledge it at different times. Suppose A acknowledges, a caller
 * writes a data file through A and its index through B, and then B acknowledges: the index is packed without the data.
 *
 * 1. Announce. A replica that has seen this checks the manifest before each record. A barrier proves that all do.
 * 2. Mark (`struck`). This manifest update is the cut, at time T. On first seeing it, a replica records where its
 *    journal ends, and continues.
 * 3. Pack. Compaction stops at those ends.
 * 4. Use. One update checks that the journals are packed exactly to the ends, adds the snapshot, and clears the cut.
 *
 * A record before its journal's end followed a check that saw no mark, so its change held its batons before T. A record
 * after the end became durable, and was acknowledged, after T. So no change in the snapshot began after one outside it
 * was acknowledged, and none builds on one outside it.
 *
 * No writer waits for another replica, and no clock or lease is involved. Any replica may cancel a cut at any step
 * (docs/internals/snapshots.md).
 */
export class ConsistentCuts {
  private isTaking = false;
  private readonly series = { beganMs: 0, endedMs: Number.NEGATIVE_INFINITY };

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly barrier: Barrier,
  ) {}

  /** Throws BarrierHeldError. */
  take(steps: CutSteps): Promise<void> {
    return this.inTurn(steps.signal, async () => {
      steps.onBegun?.();
      for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        steps.signal?.throwIfAborted();
        this.isTaking = true;
        try {
          if (await this.attempt(steps, attempt)) return steps.onCommitted?.();
        } finally {
          this.isTaking = false;
          // A failure is harmless: `endAbandoned` also runs at each heartbeat.
          await this.endAbandoned().catch(() => undefined);
        }
      }
      throw new OverloadedError({ what: "attempts at a snapshot beside other replicas", limit: ATTEMPTS_MAX });
    });
  }

  /** Runs one commit of snapshots. Callers take turns, and so do replicas. */
  inTurn<Result>(signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    return this.dependencies.scheduler.run("instant", signal, async () => {
      await this.leaveGap(signal);
      try {
        return await work();
      } finally {
        this.series.endedMs = performance.now();
      }
    });
  }

  /** Clears a cut that its owner has abandoned, since it would block compaction. */
  async endAbandoned(): Promise<void> {
    const { volume, archive, incarnation } = this.dependencies;
    const { instant } = archive.manifests.known.manifest;
    if (!instant) return;
    const isOwn = instant.incarnation === incarnation.id;
    if (isOwn ? this.isTaking : !(await isClosed(volume, instant.incarnation as IncarnationId))) return;
    await archive.manifests.update(({ instant: now, ...rest }) => (now?.id === instant.id ? rest : undefined));
  }

  /** Pauses between series of cuts. Replicas share no queue, so a busy one could otherwise starve the others. */
  private async leaveGap(signal: AbortSignal | undefined): Promise<void> {
    const { series } = this;
    const nowMs = performance.now();
    if (nowMs - series.endedMs < GAP_MS) {
      if (nowMs - series.beganMs < SERIES_MS_MAX) return;
      if ((await membersOf(this.dependencies.volume)).length > 1) await pause(GAP_MS, signal);
    }
    series.beganMs = performance.now();
  }

  /** False if the cut was invalidated. */
  private async attempt(steps: CutSteps, spoiled: number): Promise<boolean> {
    const { manifests } = this.dependencies.archive;
    const retryLimits = { msMax: WAIT_MS_MAX, signal: steps.signal };
    const id = await unlessHeld("instant", retryLimits, () => this.announce(spoiled));
    const goal = await tracedStage("snapshot.barrier", () =>
      this.barrier.untilNoted(id, performance.now() + WAIT_MS_MAX, steps.signal),
    );
    const struck = await this.markCut(id);
    if (!struck) return false;
    const closed = [...goal].filter(([, sequence]) => !Number.isFinite(sequence));
    const ends = await tracedStage("snapshot.cut", () =>
      unlessHeld("note", retryLimits, () => this.endsOf(id, struck, new Map(closed))),
    );
    if (!ends) return false;
    for (let packings = 1; ; packings++) {
      await tracedStage("snapshot.pack", () => steps.compact());
      const short = await this.barrier.missing(ends);
      if (!short) break;
      if (manifests.known.manifest.instant?.id !== id) return false;
      if (packings === PACKINGS_MAX) throw short;
    }
    return await tracedStage("snapshot.commit", () =>
      manifests.update(({ instant, ...now }) =>
        instant?.id === id && !hasPassed(now, struck, ends) ? steps.use(now) : undefined,
      ),
    );
  }

  /** Returns the id of the announced cut. A volume has one at a time. */
  private async announce(spoiled: number): Promise<number | BarrierHeldError> {
    const { archive, incarnation } = this.dependencies;
    const { manifests } = archive;
    const isOther = (instant: Manifest["instant"]) => instant !== undefined && instant.incarnation !== incarnation.id;
    await manifests.current();
    await this.endAbandoned();
    // Check first, since even an update that changes nothing costs an fsync.
    if (!isOther(manifests.known.manifest.instant))
      await manifests.update((now) => {
        const id = (now.barrier ?? 0) + 1;
        const instant = { id, incarnation: incarnation.id, spoiled };
        return isOther(now.instant) ? undefined : { ...now, barrier: id, instant };
      });
    const { instant } = manifests.known.manifest;
    if (instant?.incarnation !== incarnation.id)
      return new BarrierHeldError((instant?.incarnation ?? incarnation.id) as IncarnationId, "snapshot");
    this.dependencies.wake?.();
    return instant.id;
  }

  /** Marks the cut and begins the second barrier. Returns that manifest, or undefined if the attempt must restart. */
  private async markCut(id: number): Promise<Manifest | undefined> {
    let struck: Manifest | undefined;
    await this.dependencies.archive.manifests.update((now) => {
      const { instant } = now;
      struck = undefined;
      // If `struck` is already set, an earlier try of this update has succeeded, but its reply was lost. Restart the
      // attempt, since it is unknown what has been packed since the cut was marked.
      if (instant?.id !== id || instant.struck) return undefined;
      const barrier = (now.barrier ?? 0) + 1;
      struck = { ...now, barrier, instant: { ...instant, struck: barrier } };
      return struck;
    });
    this.dependencies.wake?.();
    return struck;
  }

  /**
   * Reads from each replica's checkpoint where its journal ended at the cut. Returns an error while a replica has not
   * recorded that yet. Undefined if the cut was cancelled, or a replica has ended without recording it.
   */
  private async endsOf(id: number, struck: Manifest, closed: Map<IncarnationId, number>) {
    const { volume, checkpoints, archive } = this.dependencies;
    await this.barrier.note();
    if (archive.manifests.known.manifest.instant?.id !== id) return undefined;
    const ends = new Map(closed);
    // A replica that joins after this listing can be ignored. It sees the cut before it writes its first record, so all
    // its records are after the cut.
    const members = await membersOf(volume);
    for (const each of new Set([...members, ...(await namesIn(volume, "journal")).filter(isIncarnationId)])) {
      if (ends.has(each) || struck.journals[each]?.isOver) continue;
      const { instant, at } = (await checkpoints.read(each)) ?? {};
      if (instant?.id === id && at && at.sequence >= instant.sequence) ends.set(each, instant.sequence);
      else if (await isClosed(volume, each)) return undefined;
      else if (members.includes(each)) return new BarrierHeldError(each, "noted");
    }
    return ends;
  }
}

/**
 * Whether any record from after the cut is already packed, which invalidates the cut. Compaction tries to stop at the
 * cut, but correctness depends only on this check.
 */
const hasPassed = ({ journals }: Manifest, struck: Manifest, ends: Ends): boolean =>
  Object.entries(journals).some(
    ([incarnation, { at }]) => at.sequence > (ends.get(incarnation) ?? struck.journals[incarnation]?.at.sequence ?? 0),
  );
