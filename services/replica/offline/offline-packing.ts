import assert from "node:assert/strict";
import type { Config } from "../../config/config.js";
import { History } from "../../history/history.js";
import { TrustedTime } from "../../history/time/trusted-time.js";
import type { IncarnationId } from "../../model/operation.js";
import { Scheduler } from "../../scheduler/scheduler.js";
import { isMember } from "../../storage/journal/members.js";
import { DeadReplicaRecovery } from "../../storage/recovery/dead-replica-recovery.js";
import { LostBatons } from "../../storage/recovery/lost-batons.js";
import type { RecoveryIndex, RecoveryTails } from "../../storage/recovery/recovery-index.js";
import { Replay } from "../../storage/recovery/replay.js";
import { ExpendableFiles } from "../../volume/expendable.js";
import type { Reserve } from "../../volume/reserve/reserve.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import type { OfflineSession } from "./offline-session.js";

const nothing = async (): Promise<undefined> => undefined;

/** Leaves Redis as it is. The next replica that starts indexes each closed journal from its watermark (`Tails`). */
const NO_INDEX: RecoveryIndex & RecoveryTails = {
  connection: 0,
  watermark: async () => Infinity,
  lastBeat: nothing,
  account: nothing,
  indexPath: nothing,
  indexRecords: nothing,
};

/** Prepares the journals of ended replicas for packing, without Redis. */
export class OfflinePacking {
  constructor(
    private readonly reserve: Reserve,
    private readonly config: Config,
    private readonly session: OfflineSession,
    private readonly warn: (what: string, error: unknown) => void,
  ) {}

  /** Ensures that an incarnation commits nothing more. */
  async fence(incarnation: IncarnationId): Promise<void> {
    await (await this.survivor()).fence(incarnation);
  }

  /** Recovers the volume, and ends the incarnations `dead`. Returns the history that can then pack their journals. */
  async after(dead: readonly IncarnationId[]) {
    const { reserve, config, session, warn } = this;
    const { volume } = reserve;
    const { incarnation } = session;
    const storage = await session.storage();
    const notes = new ExpendableFiles(volume, "clock");
    const time = new TrustedTime({ volume, incarnation: incarnation.id, notes, onHeld: nothing });
    await time.check();
    const parts = { ...storage, volume, incarnation, reserve, time, scheduler: new Scheduler() };
    const survivor = await this.survivor();
    await new Replay(parts, survivor, config.recoverParallel).runIfNeeded();
    // Compaction would take the records of a path that has lost its baton for aborted ones.
    await new LostBatons(volume, storage.journals, storage.batons, storage.resolver, incarnation).repair();
    for (const each of dead) if (await isMember(volume, each)) await orFromReserve(() => survivor.end(each));
    const remove = () => assert.fail("packing removes no revision");
    const listener = { warn, barrierHeld: nothing, forget: remove, drop: remove };
    const history = new History({ ...parts, ...listener, limits: { ...config, compactBytesPerSecond: 0 } });
    return { ...parts, history };
  }

  private async survivor(): Promise<DeadReplicaRecovery> {
    const { reserve, session, config, warn } = this;
    return new DeadReplicaRecovery({
      ...(await session.storage()),
      volume: reserve.volume,
      index: NO_INDEX,
      tails: NO_INDEX,
      own: session.incarnation,
      deadMs: config.incarnationDeadMs,
      onError: warn,
      onDeath: nothing,
    });
  }
}
