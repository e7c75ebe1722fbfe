import type { Config } from "../../config/config.js";
import { openPaired } from "../../history/pairing.js";
import { packUpToNow } from "../../mirror/packed-time.js";
import { livingReplica, membersLeft } from "../../storage/recovery/living-replica.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { OfflinePacking } from "./offline-packing.js";
import { OfflineSession } from "./offline-session.js";
import { recoverVolume } from "./recover-volume.js";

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
    await packUpToNow(await new OfflinePacking(reserve, config, session, warn).after(dead));
  });
  await volume.close();
}
