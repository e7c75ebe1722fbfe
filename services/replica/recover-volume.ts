import { setTimeout as sleep } from "node:timers/promises";
import type { Config } from "../config/config.js";
import { openFormat } from "../storage/protocol/format.js";
import { Incarnation } from "../storage/protocol/incarnation.js";
import { Closing } from "../storage/recovery/closing.js";
import { type BootState, Generations } from "../storage/recovery/generations.js";
import { Replay, type Replayed } from "../storage/recovery/replay.js";
import { refusalIn } from "../storage/recovery/unfinished.js";
import { isVolume } from "../volume/is-volume.js";
import { PosixVolume } from "../volume/posix.js";
import { thisHost } from "../volume/process.js";
import type { Volume } from "../volume/volume.js";
import { readPackKeys } from "./pack-keys.js";
import { assertServable, openStorage } from "./storage.js";

/** The state in which the volume was found, or what was done to recover it. */
export type Recovered = Exclude<BootState, "BEHIND"> | "NO_VOLUME" | Replayed;

/**
 * Recovers a volume after a power cut, so that its files are right before other programs start and read them. It needs
 * neither Redis nor a port. It is an incarnation like any other: replicas may run, start or recover at the same time,
 * and it may be killed at any point and repeated.
 */
export async function recoverVolume(config: Config): Promise<Recovered> {
  // To open the directory would turn it into a volume, but it may be a mount point that is not mounted yet.
  if (!(await isVolume(config.volumeRoot))) return "NO_VOLUME";
  let fail: (reason: unknown) => void = () => undefined;
  const failed = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  failed.catch(() => undefined);
  const volume = await PosixVolume.open(config.volumeRoot, config.volumeKind, fail);
  await openFormat(volume);
  const standing = await new Generations(volume).bootState();
  const recovered = standing === "BEHIND" ? await Promise.race([failed, replay(volume, config, fail)]) : standing;
  await volume.close();
  return recovered;
}

async function replay(volume: Volume, config: Config, fail: (reason: unknown) => void): Promise<Recovered> {
  const packs = { keys: await readPackKeys(config) };
  await assertServable(volume, packs);
  const incarnation = await Incarnation.begin(volume, thisHost(volume.bootId));
  const ended = new AbortController();
  const beats = beat(incarnation, config.heartbeatMs, ended.signal).catch(fail);
  const storage = await openStorage(volume, incarnation, config, {
    packs,
    onJournalFailed: fail,
    onCheckpointFailed: fail,
  });
  const { writer, journals, checkpoints, checkpointer, batons, heads, store } = storage;
  const closing = new Closing(volume, batons);
  const parallel = config.recoverParallel;
  const replay = new Replay(volume, journals, checkpoints, batons, heads, store, incarnation, closing, parallel);
  const replayed = await replay.runIfNeeded();
  await checkpointer.stop("final");
  await writer.close();
  ended.abort();
  await beats;
  // If something of this incarnation is left, the next replica resolves it.
  await closing.closeOwn(incarnation.id);
  // Without a result, another process has recovered the volume meanwhile.
  return replayed ?? "CURRENT";
}

/** Shows that this incarnation lives. Replicas end an incarnation that is silent for too long. */
async function beat(incarnation: Incarnation, everyMs: number, ended: AbortSignal): Promise<void> {
  while (!ended.aborted) {
    // On a full volume there is no heartbeat before the recovery has made room.
    const isAlive = await incarnation.beat().catch((error: unknown) => {
      if (!refusalIn(error)) throw error;
      return true;
    });
    if (!isAlive) throw new Error("another replica declared this recovery dead, and continues it");
    await sleep(everyMs, undefined, { signal: ended }).catch(() => undefined);
  }
}
