import path from "node:path";
import type { Config } from "../config/config.js";
import { IndexUnavailableError, redisServer } from "../errors/index.js";
import { ServedDirectory } from "../index/redis/served-directory.js";
import { NewVolumeRefusedError, rebuildAdvice } from "../mirror/lost-volume.js";
import { shellWord } from "../model/paths/shown-name.js";
import type { Connect } from "../redis/connecting.js";
import { wasServed } from "../storage/protocol/format.js";
import { lacksControl } from "../volume/is-volume.js";
import { CONTROL } from "../volume/root.js";
import { succeeded, type Volume } from "../volume/volume.js";

const UNCONFIRMED = "unconfirmed";

/**
 * Keeps a replica from starting a new volume in a directory from which Redis has seen one served, as when a mount is
 * missing. Volumes in other directories, or with other names, may share that Redis.
 *
 * A directory without `.safefile` is checked before anything is created. If Redis does not answer then, the volume is
 * created with the file `unconfirmed`, and is not served until Redis has answered. The operator allows a new volume by
 * making `.safefile`, or by deleting that file. Both steps concern one directory, and disturb no other volume.
 */
export class NewVolumeGuard {
  private readonly root: string;
  private readonly directory: ServedDirectory;
  private recordedAt: number | undefined;

  constructor(
    private readonly config: Config,
    private readonly indexUrls: readonly string[],
    connectFor: (tag: string) => Connect,
  ) {
    this.root = path.resolve(config.volumeRoot);
    this.directory = new ServedDirectory(config.volumeName, this.root, config.indexTimeoutMs, connectFor);
  }

  /** Calls `open`, which creates `.safefile`, unless the volume is missing. Throws NewVolumeRefusedError. */
  async open<V extends Volume>(open: () => Promise<V>): Promise<V> {
    if (!(await lacksControl(this.root))) return await open();
    const { known, isComplete } = await this.askAll();
    // A replica that started at the same time may have made the volume meanwhile.
    if (known && (await lacksControl(this.root)))
      throw this.refusal(
        `${this.root} holds no volume`,
        known,
        `run \`mkdir -m 700 ${shellWord(path.join(this.root, CONTROL))}\` as the replica's user`,
      );
    const volume = await open();
    if (!isComplete && !(await wasServed(volume))) {
      const text = "This volume was begun while Redis did not answer.\n";
      await succeeded(volume.createWith(volume.control(UNCONFIRMED), text, true), ["EEXIST"]);
    }
    return volume;
  }

  /**
   * Makes up for a check that `open` could not finish. `url` is the server of the index. Throws NewVolumeRefusedError,
   * and INDEX_UNAVAILABLE if that server does not answer.
   */
  async confirm(volume: Volume, volumeId: string, url: string): Promise<void> {
    const mark = volume.control(UNCONFIRMED);
    if (!(await volume.isThere(mark))) return;
    const atIndex = await this.directory.volumeIdAt(url);
    const known = atIndex === undefined ? (await this.askAll()).known : { url, volumeId: atIndex };
    if (known && known.volumeId !== volumeId)
      throw this.refusal(
        `${this.root} holds only an empty volume that was begun while Redis did not answer`,
        known,
        `delete ${path.join(this.root, CONTROL, UNCONFIRMED)}`,
      );
    await succeeded(volume.unlink(mark), ["ENOENT"]);
    await volume.syncDirectory(volume.control("."));
  }

  /** Tells Redis of the volume, once for each value of `registrations`, which rises when Redis has lost its keys. */
  async record(volumeId: string, url: string, registrations: number): Promise<void> {
    if (this.recordedAt === registrations) return;
    try {
      await this.directory.record(url, volumeId);
      this.recordedAt = registrations;
    } catch (error) {
      if (!(error instanceof IndexUnavailableError)) throw error;
    }
  }

  /** Asks every server, since the index may have failed over to any of them. */
  private async askAll() {
    let isComplete = true;
    const answers = this.indexUrls.map(async (url) => {
      try {
        const volumeId = await this.directory.volumeIdAt(url);
        return volumeId === undefined ? [] : [{ url, volumeId }];
      } catch (error) {
        if (!(error instanceof IndexUnavailableError)) throw error;
        isComplete = false;
        return [];
      }
    });
    const [known] = (await Promise.all(answers)).flat();
    return { known, isComplete };
  }

  private refusal(found: string, known: { url: string; volumeId: string }, step: string): NewVolumeRefusedError {
    return new NewVolumeRefusedError(
      `${found}, but Redis at ${redisServer(known.url)} knows the volume ${known.volumeId} in that directory. ` +
        `No file was changed. If a mount is missing, mount it. ${rebuildAdvice(this.config)} ` +
        `To start a new volume on purpose, ${step}, and start again.`,
    );
  }
}
