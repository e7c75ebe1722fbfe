import assert from "node:assert/strict";
import type { Config } from "../../config/config.js";
import { History } from "../../history/history.js";
import { openPaired } from "../../history/pairing.js";
import { TrustedTime } from "../../history/time/trusted-time.js";
import { packUpToNow } from "../../mirror/packed-time.js";
import { Scheduler } from "../../scheduler/scheduler.js";
import { livingReplica, membersLeft } from "../../storage/recovery/living-replica.js";
import { Survivor } from "../../storage/recovery/survivor.js";
import type { SurvivorIndex, SurvivorTails } from "../../storage/recovery/survivor-index.js";
import { ExpendableFiles } from "../../volume/expendable.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { OfflineSession } from "./offline-session.js";
import { recoverVolume } from "./recover-volume.js";

const nothing = async (): Promise<undefined> => undefined;

/** Leaves Redis as it is. The next replica that starts indexes each closed journal from its watermark (`Tails`). */
const NO_INDEX: SurvivorIndex & SurvivorTails = {
  connection: 0,
  watermark: async () => Infinity,
  lastBeat: nothing,
  account: nothing,
  indexPath: nothing,
  indexRecords: nothing,
};

/**
 * Packs all journals into the history root without Redis, also those of replicas that were killed. While a replica
 * runs, it does nothing: that replica packs them.
 */
export async function packJournals(config: Config, warn: (what: string, error: unknown) => void): Promise<void> {
  await recoverVolume(config);
  const reserve = await Reserve.open(await openPaired(config, undefined), config);
  const { volume } = reserve;
  const dead = await membersLeft(volume);
  if (await livingReplica(volume, config.incarnationDeadMs)) return await volume.close();
  await OfflineSession.run(volume, config, async (session) => {
    const { incarnation } = session;
    const storage = await session.storage();
    const { journals, checkpoints, batons, resolver, waiting } = storage;
    const notes = new ExpendableFiles(volume, "clock");
    const time = new TrustedTime({ volume, incarnation: incarnation.id, notes, onHeld: nothing });
    await time.check();
    const survivor = new Survivor(
      volume,
      journals,
      checkpoints,
      NO_INDEX,
      batons,
      NO_INDEX,
      resolver,
      waiting,
      incarnation,
      config.incarnationDeadMs,
      warn,
      nothing,
    );
    for (const each of dead) await orFromReserve(() => survivor.end(each));
    const parts = { ...storage, volume, incarnation, reserve, time, scheduler: new Scheduler() };
    const remove = () => assert.fail("packing removes no revision");
    const listener = { warn, barrierHeld: nothing, upgraded: nothing, forget: remove, drop: remove };
    const history = new History({ ...parts, ...listener, limits: { ...config, compactBytesPerSecond: 0 } });
    await packUpToNow({ ...parts, history });
  });
  await volume.close();
}
