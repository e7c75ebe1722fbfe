import { type IncarnationId, isOperationId, isRedo, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Checkpoints } from "../checkpoint/checkpoints.js";
import type { Journals } from "../journal/journals.js";
import { membersOf, statMember } from "../journal/members.js";
import { JOURNAL_START } from "../journal/position.js";
import type { Checkpoint } from "../journal/record.js";
import { type Batons, isFinished } from "../protocol/batons.js";
import { type Incarnation, identityOf } from "../protocol/incarnation.js";
import { namesIn, operationFencedBy, stagingOf } from "../protocol/names.js";
import type { Resolver } from "../protocol/resolver.js";
import { isInnerDirectory } from "../protocol/staging.js";
import type { WaitingOperations } from "../protocol/waiting.js";
import { Closing } from "./closing.js";
import type { RecoveryIndex, RecoveryTails } from "./recovery-index.js";

/** What this replica last observed of another incarnation (one run of a replica process). */
interface Watched {
  /** The incarnation's latest heartbeats on the volume and in Redis, joined into one string for comparison. */
  readonly sign: string;
  /** For how long `sign` has been unchanged, counting only time in which this replica could have seen a change. */
  readonly silentMs: number;
}

export interface DeadReplicaDependencies {
  readonly volume: Volume;
  readonly journals: Journals;
  readonly checkpoints: Checkpoints;
  readonly index: RecoveryIndex;
  readonly batons: Batons;
  readonly tails: RecoveryTails;
  readonly resolver: Resolver;
  readonly waiting: WaitingOperations;
  readonly own: Incarnation;
  readonly deadMs: number;
  onError(incarnation: IncarnationId, error: unknown): void;
  /** Called before a dead incarnation is closed. If this process is killed then, the next survivor calls it again. */
  onDeath(incarnation: IncarnationId): Promise<void>;
}

const REMOVE_ATTEMPTS_MAX = 100;
/** The minimum number of polls before a silent incarnation is declared dead. */
const POLLS_MIN = 3;

/**
 * Detects dead incarnations (runs of a replica process), resolves their operations, and closes them for good. Recovery
 * is idempotent: any number of surviving replicas may run it at once, and be killed at any step (I7).
 *
 * An incarnation is dead if its process is known to be gone, or if neither its heartbeat file nor its Redis key has
 * changed for `deadMs` of the observer's monotonic clock. Time in which the observer could not write to the volume does
 * not count, since the others could not either.
 *
 * Safety does not depend on this detector, because recovery first renames the temporary files of the incarnation's
 * operations away, after which they cannot commit. A replica that is wrongly declared dead loses its in-flight work,
 * never data: it finds its files gone, and exits.
 */
export class DeadReplicaRecovery {
  private readonly watched = new Map<IncarnationId, Watched>();
  /** When the volume answered the last probe, by this process's monotonic clock; undefined if it did not. */
  private answeredMs: number | undefined;
  private readonly closing: Closing;

  constructor(private readonly on: DeadReplicaDependencies) {
    this.closing = new Closing(on.volume, on.batons);
  }

  /** Checks all other incarnations once, and recovers the dead ones. Returns their ids. */
  async poll(): Promise<IncarnationId[]> {
    const ended: IncarnationId[] = [];
    const heardMs = await this.listen();
    for (const incarnation of await this.others()) {
      try {
        if (!(await this.isDead(incarnation, heardMs))) continue;
        // On a full volume, this may use the space that is reserved for work that frees space. It qualifies because
        // compaction cannot remove the rest of the dead incarnation's journal until the incarnation is closed.
        await orFromReserve(() => this.end(incarnation));
        this.watched.delete(incarnation);
        ended.push(incarnation);
      } catch (error) {
        // One journal that cannot be read must not keep the others from being recovered.
        this.on.onError(incarnation, error);
      }
    }
    return ended;
  }

  /**
   * Tests whether the volume accepts writes; undefined if it does not. Otherwise returns the time since the last poll,
   * which is added to the `silentMs` of silent replicas. Returns 0 if the previous test failed, since the other
   * replicas could not write heartbeats then either.
   */
  private async listen(): Promise<number | undefined> {
    const { answeredMs } = this;
    // Read the clock before the probe, so that time in which the volume hangs does not count as silence.
    const nowMs = performance.now();
    this.answeredMs = undefined;
    if (!(await this.on.own.reachesVolume())) return undefined;
    this.answeredMs = performance.now();
    // Cap the interval: whatever stalled this process between two polls may have stalled the others, too.
    return answeredMs === undefined ? 0 : Math.min(nowMs - answeredMs, this.on.deadMs / POLLS_MIN);
  }

  /** All other incarnations that have not been closed. */
  async others(): Promise<IncarnationId[]> {
    return (await membersOf(this.on.volume)).filter((incarnation) => incarnation !== this.on.own.id);
  }

  private async isDead(incarnation: IncarnationId, heardMs: number | undefined): Promise<boolean> {
    const identity = await identityOf(this.on.volume, incarnation);
    if (identity && this.on.own.host.isProvenDead(identity)) return true;
    if (identity && this.on.own.host.isProvenAlive(identity)) {
      this.watched.delete(incarnation);
      return false;
    }
    if (heardMs === undefined) return false;
    const stats = await statMember(this.on.volume, incarnation);
    // A Redis error can be ignored: an incarnation counts as silent only if its heartbeat on the volume has stopped,
    // too.
    const beat = await this.on.index.lastBeat(incarnation).catch(() => undefined);
    const sign = `${stats?.mtimeNs} ${beat}`;
    const watched = this.watched.get(incarnation);
    const isSilent = watched?.sign === sign;
    const silentMs = isSilent ? watched.silentMs + heardMs : 0;
    this.watched.set(incarnation, { sign, silentMs });
    return isSilent && silentMs >= this.on.deadMs;
  }

  /** Resolves everything that a dead incarnation left, and closes it. */
  async end(incarnation: IncarnationId): Promise<void> {
    await this.fence(incarnation);
    await this.on.batons.cold.claims?.stopAllOf(incarnation);
    await this.finishCommitted(incarnation);
    const final = await this.resolveJournaled(incarnation);
    await this.on.onDeath(incarnation);
    // Write the final checkpoint before closing the incarnation. If this process dies in between, the incarnation is
    // still registered, and another replica repeats the recovery.
    await this.on.checkpoints.syncNames();
    await this.on.checkpoints.syncJournal(incarnation, final.at);
    await this.on.checkpoints.write(incarnation, final);
    await this.close(incarnation);
  }

  /** Ensures that an incarnation commits nothing more. If it still runs, it exits at its next heartbeat. */
  fence(incarnation: IncarnationId): Promise<void> {
    return this.emptyStaging(stagingOf(incarnation));
  }

  /** As `Closing.close`. */
  close(incarnation: IncarnationId): Promise<void> {
    return this.closing.close(incarnation);
  }

  /** As `Closing.closeOwn`. */
  closeOwn(): Promise<boolean> {
    return this.closing.closeOwn(
      this.on.own.id,
      async (operation) => (await this.on.waiting.batonsOf(operation)).size > 0,
    );
  }

  /**
   * Fences each operation in a staging directory by renaming its temporary file away, and then removes the directory.
   * Renaming the whole directory would not fence them: a process that holds it open could still commit from it.
   */
  private async emptyStaging(staging: string): Promise<void> {
    for (let attempt = 0; attempt < REMOVE_ATTEMPTS_MAX; attempt++) {
      // Sort the names, so that the subdirectory `0` is removed first. `Incarnation.beat` checks that subdirectory, so
      // a replica that was wrongly declared dead notices as early as possible.
      for (const name of (await this.on.volume.list(this.on.volume.control(staging)))?.sort() ?? [])
        if (isOperationId(name)) await this.on.resolver.fence(name);
        else if (isInnerDirectory(name)) await this.emptyStaging(`${staging}/${name}`);
        else await succeeded(this.on.volume.unlink(this.on.volume.control(`${staging}/${name}`)), ["ENOENT"]);
      const removing = unless(["ENOENT"], this.on.volume.removeDirectory(this.on.volume.control(staging)));
      if (await succeeded(removing, ["ENOTEMPTY", "EEXIST"])) return;
    }
    throw new Error(`${staging} does not become empty`);
  }

  private async finishCommitted(incarnation: IncarnationId): Promise<void> {
    for (const name of await namesIn(this.on.volume, "committed")) {
      if (!isOperationId(name) || partsOf(name).incarnation !== incarnation) continue;
      const left = await this.on.resolver.publishAll(name);
      if (left) await this.on.waiting.begin(left);
    }
  }

  /**
   * Releases the batons (per-path ownership records) that the incarnation's operations still own, and writes abort
   * records for its fenced operations. Also indexes its changes in Redis, except those below the watermark up to which
   * the journal is already indexed. Returns the final checkpoint, which the caller writes once all this is durable.
   */
  private async resolveJournaled(incarnation: IncarnationId): Promise<Checkpoint> {
    const { connection } = this.on.index;
    const indexed = await this.on.index.watermark(incarnation).catch(() => 0);
    const last = await this.on.checkpoints.read(incarnation);
    // Start at the last checkpoint only if Redis has indexed the journal that far. Otherwise read the earlier records,
    // too: they need no recovery, but must still be indexed.
    const from = last && last.at.sequence <= indexed ? last : undefined;
    const foreignAborts = new Set(last?.foreignAborts);
    let at = last?.at ?? JOURNAL_START;
    /**
     * Maps each record without an abort to the operation that decides its outcome: itself, or the leader of its group
     * commit.
     */
    const journaled = new Map<OperationId, OperationId>();
    const paths = new Map<FilePath, { readonly recorded: OperationId; readonly isOpen: boolean }>();
    for await (const scanned of this.on.journals.scan(incarnation, from)) {
      // Never move the checkpoint backwards. Damage may end the scan early, and a final checkpoint before the damaged
      // record would let compaction remove that record unnoticed.
      if (scanned.sequence > at.sequence) at = scanned.next;
      if (scanned.type === "abort") {
        journaled.delete(scanned.operation);
        if (partsOf(scanned.operation).incarnation !== incarnation) foreignAborts.add(scanned.operation);
      } else {
        journaled.set(scanned.record.operation, scanned.record.leader ?? scanned.record.operation);
        for (const { path } of scanned.record.changes)
          paths.set(path, { recorded: scanned.record.operation, isOpen: scanned.sequence > indexed });
      }
    }
    // In a group commit only the leader has a temporary file, so only leaders appear in `fenced/`. Group the records by
    // leader, to abort all members with it. The leader's record is written last, and may be missing while the others
    // exist.
    const decided = Map.groupBy(journaled.keys(), (operation) => journaled.get(operation));
    for (const operation of await this.fencedOf(incarnation)) {
      const followers = decided.get(operation)?.filter((each) => each !== operation);
      if (followers && (await this.on.resolver.fence(operation)) === "STOPPED")
        await this.on.journals.abort(operation, "its replica died", followers);
    }
    for (const [path, { recorded, isOpen }] of paths) {
      await this.passOn(path, recorded);
      if (isOpen) await this.on.tails.indexPath(path);
    }
    await this.on.tails.indexRecords(this.on.journals.packed.since(incarnation, indexed), indexed);
    if (at.sequence > indexed) await this.on.index.account(incarnation, at.sequence, connection);
    return { at, isFinal: true, foreignAborts: await this.on.checkpoints.stillNeeded([...foreignAborts]) };
  }

  private async fencedOf(incarnation: IncarnationId): Promise<OperationId[]> {
    const names = await namesIn(this.on.volume, "fenced");
    const operations = new Set(names.flatMap((name) => operationFencedBy(name) ?? []));
    return [...operations].filter((operation) => partsOf(operation).incarnation === incarnation);
  }

  private async passOn(path: FilePath, recorded: OperationId): Promise<void> {
    const baton = await this.on.batons.probe(path, () => recorded);
    if (!baton || isFinished(baton) || isRedo(baton.owner)) return;
    if (partsOf(baton.owner).incarnation !== partsOf(recorded).incarnation) return;
    const last = await this.on.resolver.lastAfter(baton, path);
    await this.on.batons.move(baton, { ...baton, owner: last, last });
  }
}
