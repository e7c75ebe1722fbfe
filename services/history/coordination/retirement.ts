/**
 * Each recently changed ("hot") path has a baton: a file whose name records the path's owner, its last operation and
 * its epoch (a fencing token). A baton is "finished" when no operation is using it. This file "retires" (deletes)
 * finished batons in rounds. Each round waits for a barrier, which flushes all journals into packs (barrier.ts).
 */

import { eachOf } from "../../model/async/each.js";
import { isRedo, NO_OPERATION, partsOf } from "../../model/operation.js";
import type { PathHash } from "../../model/paths/path.js";
import { waitForReplica } from "../../scheduler/waits.js";
import {
  type Baton,
  BLANK,
  batonDirectory,
  batonsIn,
  GONE,
  isFinished,
  isPathHash,
  isWaiting,
  newestBaton,
  shardsAmong,
} from "../../storage/protocol/baton.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { committedName, namesIn } from "../../storage/protocol/names.js";
import { succeeded, unless } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type Barrier, BarrierHeldError, type Goal } from "./barrier.js";
import { isClosed } from "./members.js";

/** The most paths in one round. Their baton names stay in memory until the round's barrier has passed. */
const PATHS_MAX = 100_000;
/** How many heartbeats a run on a full volume waits for the other replicas. */
const BEATS_MAX = 3;
const PARALLEL = 16;
/** A round that one replica blocks for this many times `incarnationDeadMs` is reported and restarted. */
const HELD_FACTOR = 6;

/** The baton directory of one path, as it was listed before the barrier. */
interface Noted {
  readonly directory: string;
  /** Baton names, oldest first, so that an interrupted removal leaves the current one. */
  readonly names: readonly string[];
  readonly last: Baton["last"];
}

interface Round {
  readonly barrier: number;
  readonly noted: readonly Noted[];
  readonly shards: readonly string[];
  /** Whether the round has stopped listing at PATHS_MAX, so that batons remain for the next round. */
  readonly isPartial: boolean;
  /**
   * How far the journals must be packed for the barrier to pass. It is computed once and kept, because a goal that
   * moved with the newest checkpoints might never be reached. Under steady writes, the newest changes of one journal
   * always wait for predecessors that another journal has not checkpointed yet (H12).
   */
  goal?: Goal;
  /** What the last run had to wait for, and since when by the monotonic clock. */
  wait?: { readonly message: string; readonly sinceMs: number };
}

/**
 * Removes the batons of idle paths, which makes the paths "cold".
 *
 * A round lists finished batons, raises the manifest's `epochFloor` to their highest epoch, passes a barrier, and
 * unlinks exactly the listed names. A baton that was taken meanwhile has a new name and survives. New batons start
 * above `epochFloor`, so no fencing token or baton name is reused.
 *
 * The barrier has two purposes. First, it gets each baton's last operation into the head tables, where the path's next
 * writer looks it up. Second, it waits until every operation that has written a record and then lost the baton is
 * recorded as aborted. Until then the baton is the only proof that such an operation failed, and without the baton
 * crash recovery could commit the record.
 */
export class Retirement {
  /** How many batons this replica has retired. */
  retired = 0;
  /** An unfinished round, parked until the next task resumes it. */
  private left: Round | undefined;
  private nextShard = 0;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly barrier: Barrier,
  ) {}

  /**
   * Runs `compact`, then retires batons if the round's barrier has passed. Waits for other replicas only on a nearly
   * full volume; otherwise the next task resumes the round. True if there are more batons than fit one round.
   */
  async around(compact: () => Promise<void>, signal?: AbortSignal): Promise<boolean> {
    let round = this.left;
    this.left = undefined;
    try {
      for (let isFirst = true; ; isFirst = false) {
        const isNew = !round;
        const prepare = async () => {
          round ??= await this.begin(signal);
          return round && (await this.goalOf(round, signal));
        };
        const [prepared] = await Promise.allSettled([prepare()]);
        const goal = prepared.status === "fulfilled" ? prepared.value : undefined;
        const isNoted = goal !== undefined && !(goal instanceof BarrierHeldError);
        // Compact even if the preparation failed: on a nearly full volume, that may free the missing space.
        if (isFirst || isNoted) await compact();
        if (prepared.status === "rejected") throw prepared.reason;
        if (!goal || !round) return false;
        if (isNoted) round.goal = goal;
        const held = isNoted ? await this.barrier.missing(goal) : goal;
        if (held && this.isLate(round, held)) round = undefined;
        if (held || !round) return round?.isPartial ?? false;
        this.dependencies.barrierHeld(undefined);
        const passed = round;
        round = undefined;
        const retired = await this.retire(passed, signal);
        if (isNew && !(passed.isPartial && retired > 0)) return passed.isPartial;
      }
    } finally {
      this.left ??= round;
    }
  }

  /**
   * Retires the finished batons of these paths now. `settle` must begin a barrier and wait until it has passed. Returns
   * false if there was no baton to retire.
   */
  async now(hashes: readonly PathHash[], settle: () => Promise<void>, signal?: AbortSignal): Promise<boolean> {
    const noted: Noted[] = [];
    const highest = await this.note(hashes, noted);
    if (noted.length === 0) return false;
    await this.dependencies.archive.manifests.update((now) =>
      highest > (now.epochFloor ?? 0) ? { ...now, epochFloor: highest } : undefined,
    );
    await settle();
    await this.retire({ noted, shards: [] }, signal);
    return true;
  }

  /** Drops the parked round, because another replica is now elected for maintenance. */
  abandon(): void {
    this.left = undefined;
  }

  private async goalOf({ barrier, goal: first }: Round, signal?: AbortSignal): Promise<Goal | BarrierHeldError> {
    const { reserve, limits } = this.dependencies;
    const probe = async () => {
      await this.barrier.note();
      const goal = first ?? (await this.barrier.goalOf(barrier));
      // Wait for the other replicas only on a nearly full volume. There the round is urgent, because the batons or
      // another replica's open journal segment may be what fills the volume (I20).
      return { goal, awaited: goal instanceof BarrierHeldError && (await reserve.isNearlyFull()) ? goal : undefined };
    };
    const retryLimits = { msMax: BEATS_MAX * limits.heartbeatMs, signal };
    return (await waitForReplica("note", retryLimits, probe, ({ awaited }) => awaited?.incarnation)).goal;
  }

  /** Reports a round that has waited too long for the same replica. */
  private isLate(round: Round, held: BarrierHeldError): boolean {
    // Time the wait from when this replica first saw this blocker, not from the start of the round. Runs are minutes
    // apart, so the round may be old although the other replica has only just begun to block it.
    if (round.wait?.message !== held.message) {
      round.wait = { message: held.message, sinceMs: performance.now() };
      return false;
    }
    const isLate = performance.now() - round.wait.sinceMs >= HELD_FACTOR * this.dependencies.limits.incarnationDeadMs;
    if (isLate) this.dependencies.barrierHeld(held);
    return isLate;
  }

  private async begin(signal?: AbortSignal): Promise<Round | undefined> {
    const { volume } = this.dependencies;
    const all = shardsAmong("batons", await namesIn(volume, "batons")).sort();
    const noted: Noted[] = [];
    const shards: string[] = [];
    let highest = 0;
    while (shards.length < all.length && noted.length < PATHS_MAX) {
      signal?.throwIfAborted();
      const shard = all[this.nextShard++ % all.length] as string;
      shards.push(shard);
      const names = await this.list(shard);
      highest = Math.max(highest, await this.note(names.filter(isPathHash), noted));
    }
    if (noted.length === 0) return void (await this.removeShards(shards));
    // Raise `epochFloor`. The next baton of a retired path starts above it, so no fencing token or baton name is
    // reused.
    const barrier = await this.barrier.begin((now) => ({ ...now, epochFloor: Math.max(now.epochFloor ?? 0, highest) }));
    return { barrier, noted, shards, isPartial: shards.length < all.length };
  }

  /** Adds those of the paths to `noted` at which no operation is at work. Returns their highest epoch. */
  private async note(hashes: readonly PathHash[], noted: Noted[]): Promise<number> {
    let highest = 0;
    await eachOf(hashes, PARALLEL, async (hash) => {
      const directory = batonDirectory({ hash });
      const found = await this.finishedIn(directory, hash);
      if (!found) return;
      noted.push({ directory, names: found.names, last: found.baton?.last ?? NO_OPERATION });
      highest = Math.max(highest, found.baton?.epoch ?? 0);
    });
    return highest;
  }

  /** The names in the directory of a path; undefined while an operation is at work there. */
  private async finishedIn(directory: string, hash: PathHash) {
    const { volume, batons, waiting } = this.dependencies;
    let names = await this.list(directory);
    let baton = newestBaton({ hash }, names);
    // The baton says that a committed change still has to be applied to the live file. But a reader, or a replica that
    // then died, has applied it already. Mark the baton as finished, so that the next round retires it.
    if (baton && isWaiting(baton) && !(await volume.isThere(volume.control(committedName(baton.last)))))
      await waiting.end([baton]);
    // The baton's owner died before it wrote a journal record, so recovery never learned of this path. Release the
    // baton here.
    if (
      baton &&
      !isFinished(baton) &&
      !isRedo(baton.owner) &&
      (await isClosed(volume, partsOf(baton.owner).incarnation))
    ) {
      await batons.move(baton, { ...baton, owner: baton.last });
      names = await this.list(directory);
      baton = newestBaton({ hash }, names);
    }
    if (baton && !isFinished(baton)) return undefined;
    const blanks = names.filter((name) => name.startsWith(BLANK));
    const own = batonsIn({ hash }, names).map(({ epoch, owner, last }) => `${epoch}.${owner}.${last}`);
    return { baton, names: [...blanks, ...own] };
  }

  private async retire({ noted, shards }: Pick<Round, "noted" | "shards">, signal?: AbortSignal): Promise<number> {
    const { volume, archive, batons } = this.dependencies;
    const before = this.retired;
    await eachOf(noted, PARALLEL, async ({ directory, names, last }) => {
      signal?.throwIfAborted();
      // Keep a baton whose last operation is in no pack. That record is lost, and the baton is the only evidence that
      // the path has a newer change than the head tables show. The operation is looked up in the packs, because the
      // manifest has only each pack's first and last operation, and so does not show holes.
      if (last !== NO_OPERATION && !(await archive.find(last).catch(ignoreDamage))) return;
      for (const name of names)
        if (!(await succeeded(volume.unlink(volume.control(`${directory}/${name}`)), GONE))) return;
      if (await this.removeIfEmpty(directory)) this.retired += 1;
    });
    batons.forgetGuesses();
    await this.removeShards(shards);
    return this.retired - before;
  }

  /** Removes empty shards, since ext4 directories never shrink. Skipped on network volumes, where mkdir is slow. */
  private async removeShards(shards: readonly string[]): Promise<void> {
    if (this.dependencies.volume.kind === "local") await eachOf(shards, PARALLEL, (shard) => this.removeIfEmpty(shard));
  }

  private removeIfEmpty(directory: string): Promise<boolean> {
    const { volume } = this.dependencies;
    return succeeded(volume.removeDirectory(volume.control(directory)), [...GONE, "ENOTEMPTY", "EEXIST"]);
  }

  private async list(directory: string): Promise<string[]> {
    const { volume } = this.dependencies;
    return (await unless(["ESTALE", "ENOTDIR"], volume.list(volume.control(directory)))) ?? [];
  }
}
