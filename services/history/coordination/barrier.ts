/**
 * A barrier makes all replicas flush their journals into packs (see `Barrier`). Each run of a replica, an
 * "incarnation", has its own journal. An incarnation is "closed" once it has ended and all its operations are resolved.
 */

import { VolumeUnavailableError } from "../../errors/index.js";
import { Serial } from "../../model/async/serial.js";
import { pause, type RetryLimits } from "../../model/async/waiting.js";
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import type { WaitName } from "../../scheduler/table.js";
import { waitForReplica, waitInTask } from "../../scheduler/waits.js";
import { membersOf } from "../../storage/journal/members.js";
import { namesIn } from "../../storage/protocol/names.js";
import { unlessFull } from "../../volume/reserve/reserve-use.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Current } from "../manifest/manifests.js";
import { isClosed } from "./members.js";

/** How long `Barrier.settle` pauses before it issues a further barrier. */
const PAUSE_MS = 50;

/** For each incarnation, the sequence number up to which its journal must be packed; Infinity if it is closed. */
export type Goal = ReadonlyMap<IncarnationId, number>;

/** A barrier cannot pass, because it is waiting for `incarnation`. */
export class BarrierHeldError extends VolumeUnavailableError {
  constructor(
    readonly incarnation: IncarnationId,
    why: "noted" | "packed" | "snapshot",
  ) {
    const what = {
      noted: `The replica ${incarnation} has not confirmed that its earlier changes have ended.`,
      packed: `The journal of the replica ${incarnation} cannot be compacted to its end.`,
      snapshot: `The replica ${incarnation} is still making another snapshot.`,
    }[why];
    super(
      undefined,
      what,
      {},
      "see `safefile incidents` for a change that waits, or restart that replica; then try again",
    );
  }
}

/**
 * A volume-wide flush: waits until every change that any replica has begun so far is packed.
 *
 * 1. The initiator increments `barrier` in the manifest.
 * 2. Each replica polls the manifest once a heartbeat. It "notes" a new number: it drains the work that it has begun,
 *    starts a new journal segment, and writes a checkpoint with that number.
 * 3. The barrier has passed when the journals are packed up to those checkpoints, and those of closed incarnations are
 *    fully packed.
 *
 * Writers never wait for a barrier (docs/internals/cold-paths.md).
 */
export class Barrier {
  private readonly notes = new Serial();
  private sealedFor = 0;
  /** The newest barrier that `settle` has passed, and with it all earlier ones. */
  private settled = 0;

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Begins a barrier, and returns its number. `change` is applied in the same manifest update. */
  async begin(change: (manifest: Manifest, barrier: number) => Manifest = (same) => same): Promise<number> {
    let barrier = 0;
    await this.dependencies.archive.manifests.update((now) => {
      barrier = (now.barrier ?? 0) + 1;
      return change({ ...now, barrier }, barrier);
    });
    return barrier;
  }

  /** Polls for a new barrier, and acknowledges it in this replica's checkpoint. */
  note(): Promise<void> {
    return this.notes.run(() => this.noteOnce());
  }

  private async noteOnce(): Promise<void> {
    const { archive, batons, checkpointer, incarnation } = this.dependencies;
    const { barrier = 0 } = (await archive.manifests.current()).manifest;
    if (barrier <= checkpointer.barrier || !incarnation.hasEntered) return;
    if (barrier > this.sealedFor) {
      await batons.gate.drained();
      await this.sealSegment();
      checkpointer.acknowledge(barrier);
      this.sealedFor = barrier;
      batons.forgetGuesses();
    }
    // Wait for the running operations once more. Some may have begun after the first wait, and still have written a
    // record to the old segment. The checkpoint cannot advance past such a record until its operation ends.
    await batons.gate.drained();
    await batons.kept.passAllOn();
    await checkpointer.run();
  }

  /**
   * Starts a new journal segment and writes a checkpoint. Compaction can then pack all changes that this replica has
   * finished, and delete the old segment.
   */
  async seal(): Promise<void> {
    await this.dependencies.batons.kept.passAllOn();
    await this.sealSegment();
    // Ignore a full volume: compaction can still free space by packing up to the previous checkpoint.
    await this.dependencies.checkpointer.run().catch(unlessFull);
  }

  private async sealSegment(): Promise<void> {
    const { journals, incarnation } = this.dependencies;
    await journals.seal(incarnation.nextOperation()).catch(unlessFull);
  }

  /** How far each journal must be packed for `barrier` to pass. Returns an error while a replica has not noted it. */
  async goalOf(barrier: number): Promise<Goal | BarrierHeldError> {
    const { volume, checkpoints } = this.dependencies;
    const goal = new Map<IncarnationId, number>();
    if (barrier <= this.settled) return goal;
    // A replica that joins after this listing can be ignored. It reads the manifest before its first change, so all its
    // changes come after the barrier.
    for (const member of await membersOf(volume)) {
      const checkpoint = await checkpoints.read(member);
      if (checkpoint && (checkpoint.barrier ?? 0) >= barrier) goal.set(member, checkpoint.at.sequence);
      else if (!(await isClosed(volume, member))) return new BarrierHeldError(member, "noted");
    }
    for (const each of (await namesIn(volume, "journal")).filter(isIncarnationId))
      if (!goal.has(each) && (await isClosed(volume, each))) goal.set(each, Number.POSITIVE_INFINITY);
    return goal;
  }

  /**
   * Makes the manifest durable, and checks it against `goal`. Returns an error for the first journal that is not packed
   * far enough, or undefined if there is none.
   */
  async missing(goal: Goal): Promise<BarrierHeldError | undefined> {
    const { volume, archive } = this.dependencies;
    const journals = await namesIn(volume, "journal");
    const { manifest } = await archive.manifests.durable();
    for (const [incarnation, sequence] of goal) {
      const mark = manifest.journals[incarnation];
      // A journal without an entry in the manifest counts as packed if it is empty or deleted. Garbage collection drops
      // the entry of a deleted journal from which no pack has a record.
      const isPacked = mark
        ? mark.isOver || mark.at.sequence >= sequence
        : sequence === 0 || !journals.includes(incarnation);
      if (!isPacked) return new BarrierHeldError(incarnation, "packed");
    }
    return undefined;
  }

  /**
   * Begins a barrier and waits until it has passed. A record cannot be packed before the previous change of its path.
   * With concurrent writes, that change may lie beyond another replica's checkpoint, where compaction stops. In that
   * case this method issues further barriers, which make the replicas write later checkpoints.
   */
  async settle(compact: () => Promise<void>, waitMs: number, signal?: AbortSignal): Promise<void> {
    const { manifests } = this.dependencies.archive;
    const barrier = await this.announce();
    const goal = await this.untilNoted(barrier, performance.now() + waitMs, signal);
    for (const untilMs = performance.now() + waitMs; ; ) {
      await compact();
      const missing = await this.missing(goal);
      if (!missing) break;
      if (performance.now() >= untilMs) throw missing;
      // While a snapshot is being made, compaction does not pack beyond the snapshot's consistent cut (`instant`). A
      // further barrier would not help then, so wait for the snapshot instead.
      const { instant } = manifests.known.manifest;
      const makerIn = ({ manifest }: Current) =>
        manifest.instant?.id === instant?.id ? instant?.incarnation : undefined;
      if (instant?.struck)
        await waitForReplica(
          "instant",
          { msMax: untilMs - performance.now(), signal },
          () => manifests.current(),
          makerIn,
        );
      else {
        await waitInTask("note", () => pause(PAUSE_MS, signal));
        await this.untilNoted(await this.announce(), untilMs + waitMs, signal);
      }
    }
    this.settled = Math.max(this.settled, barrier);
  }

  private async announce(): Promise<number> {
    const barrier = await this.begin();
    this.dependencies.wake?.();
    return barrier;
  }

  /** Waits for all replicas to note `barrier`, this one included. Throws BarrierHeldError. */
  untilNoted(barrier: number, untilMs: number, signal: AbortSignal | undefined): Promise<Goal> {
    return unlessHeld("note", { msMax: untilMs - performance.now(), signal }, async () => {
      await this.note();
      return await this.goalOf(barrier);
    });
  }
}

/** Repeats `probe` while it returns a BarrierHeldError, and throws that error when `retryLimits` are exhausted. */
export async function unlessHeld<T>(
  wait: WaitName,
  retryLimits: Pick<RetryLimits, "msMax" | "signal">,
  probe: () => Promise<T | BarrierHeldError>,
): Promise<T> {
  const replicaIn = (found: unknown) => (found instanceof BarrierHeldError ? found.incarnation : undefined);
  const found = await waitForReplica(wait, retryLimits, probe, replicaIn);
  if (found instanceof BarrierHeldError) throw found;
  return found;
}
