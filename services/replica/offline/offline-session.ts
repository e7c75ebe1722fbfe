import type { Config } from "../../config/config.js";
import { pause } from "../../model/async/waiting.js";
import { Incarnation } from "../../storage/protocol/incarnation.js";
import { Closing } from "../../storage/recovery/closing.js";
import { refusalIn } from "../../storage/recovery/unfinished.js";
import { thisHost } from "../../volume/process.js";
import type { Volume } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { openStorage } from "../wiring/storage.js";

type Storage = Awaited<ReturnType<typeof openStorage>>;

/**
 * Lets the commands `recover` and `repair` work on a volume without Redis. The command registers on the volume as a
 * replica does, with its own incarnation, journal and heartbeat.
 */
export class OfflineSession {
  private opened: Promise<Storage> | undefined;

  private constructor(
    private readonly volume: Volume,
    private readonly config: Config,
    readonly incarnation: Incarnation,
    private readonly fail: (reason: unknown) => void,
  ) {}

  /**
   * Runs `work` with a heartbeat. If `work` fails after the journal was opened, the next replica cleans up as after a
   * crash.
   */
  static async run<T>(volume: Volume, config: Config, work: (session: OfflineSession) => Promise<T>): Promise<T> {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>();
    failed.catch(() => undefined);
    const session = new OfflineSession(volume, config, await Incarnation.begin(volume, thisHost(volume.bootId)), fail);
    const ended = new AbortController();
    const beats = session.beat(ended.signal).catch(fail);
    try {
      const result = await Promise.race([failed, work(session)]);
      const storage = await session.opened;
      await storage?.checkpointer.stop("final");
      await storage?.writer.close();
      ended.abort();
      await beats;
      await new Closing(volume, storage?.batons).closeOwn(session.incarnation.id);
      return result;
    } catch (error) {
      if (!session.opened) await new Closing(volume, undefined).closeOwn(session.incarnation.id).catch(() => false);
      throw error;
    } finally {
      ended.abort();
    }
  }

  /** Opens the storage layer on the first call, and returns the same instance afterwards. */
  storage(): Promise<Storage> {
    const { volume, config, incarnation, fail } = this;
    this.opened ??= readPackKeys(config).then((keys) =>
      openStorage(volume, incarnation, config, { packs: { keys }, onJournalFailed: fail, onCheckpointFailed: fail }),
    );
    return this.opened;
  }

  /** Writes heartbeats until `ended`. Without them, replicas would declare this process dead. */
  private async beat(ended: AbortSignal): Promise<void> {
    while (!ended.aborted) {
      // Ignore a refused write: on a full volume, the heartbeat cannot be written until recovery has freed space.
      const isAlive = await this.incarnation.beat().catch((error: unknown) => {
        if (!refusalIn(error)) throw error;
        return true;
      });
      if (!isAlive) throw new Error("another replica declared this process dead, and continues its work");
      await pause(this.config.heartbeatMs, ended);
    }
  }
}
