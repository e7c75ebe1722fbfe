import type { Config } from "../../config/config.js";
import { openPaired } from "../../history/pairing.js";
import { isMigrated } from "../../migration/migration.js";
import { openFormat, wasServed } from "../../storage/protocol/format.js";
import { Closing } from "../../storage/recovery/closing.js";
import { remakeDirectories } from "../../storage/recovery/directories.js";
import { type BootState, Generations } from "../../storage/recovery/generations.js";
import { livingReplica } from "../../storage/recovery/living-replica.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { Replay, type Replayed } from "../../storage/recovery/replay.js";
import { hasControl } from "../../volume/is-volume.js";
import type { Volume } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { assertServable } from "../wiring/storage.js";
import { OfflineSession } from "./offline-session.js";
import { VolumeMigration } from "./volume-migration.js";

/** The state in which the volume was found, or what was done to recover it. */
export type Recovered = Exclude<BootState, "BEHIND"> | "NO_VOLUME" | Replayed;

/**
 * Recovers a volume after a power cut, so that its files are right before other programs start and read them. It needs
 * neither Redis nor a port. It registers on the volume as a replica does: replicas may run, start or recover at the
 * same time, and it may be killed at any point and repeated.
 */
export async function recoverVolume(config: Config): Promise<Recovered> {
  // Check that `.safefile` exists, because opening the directory would otherwise create a new volume in it. That would
  // be wrong for a mount point whose disk is not mounted yet.
  if (!(await hasControl(config.volumeRoot))) return "NO_VOLUME";
  const { promise: failed, reject: fail } = Promise.withResolvers<never>();
  failed.catch(() => undefined);
  const volume = await openPaired(config, fail);
  const recovered = (await wasServed(volume)) ? await Promise.race([failed, recover(volume, config)]) : "NO_VOLUME";
  await volume.close();
  return recovered;
}

async function recover(volume: Volume, config: Config): Promise<Recovered> {
  if (!isMigrated(await openFormat(volume))) {
    if (volume.kind === "network") return "KEPT";
    // The migration cannot be undone, so it runs only for a replay.
    const isKnown = await volume.isThere(volume.control("generations"));
    const state = isKnown ? await new Generations(volume).bootState() : "BEHIND";
    if (state !== "BEHIND") return state;
    // A replica that runs has recovered the volume, or is doing so.
    if (await livingReplica(volume, config.incarnationDeadMs)) return "CURRENT";
    await new VolumeMigration(volume, config).runIfWritable();
  }
  await remakeDirectories(volume);
  const standing = await new Generations(volume).bootState();
  if (standing !== "BEHIND") return standing;
  await assertServable(volume, { keys: await readPackKeys(config) });
  return await OfflineSession.run(volume, config, async (session) => {
    const storage = await session.storage();
    await new RepairMark(volume).assertNotBegun();
    const parts = { ...storage, volume, incarnation: session.incarnation };
    const replay = new Replay(parts, new Closing(volume, storage.batons), config.recoverParallel);
    // Without a result, another process has recovered the volume meanwhile.
    return (await replay.runIfNeeded()) ?? "CURRENT";
  });
}
