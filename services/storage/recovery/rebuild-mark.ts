import { decodeTime, ulid } from "ulid";
import type { Volume } from "../../volume/volume.js";

const NAME = /^rebuilt\.([0-7][0-9A-HJKMNP-TV-Z]{25})$/;

/**
 * The marker file `rebuilt.<ulid>` records when `.safefile` was rebuilt under the volume's old id.
 *
 * The marker prevents a false alarm. If Redis lists an incarnation (one run of a replica process) that the volume does
 * not know, a replica concludes that another copy of the volume uses the same Redis keys. But a rebuilt volume does not
 * know its own earlier incarnations either. So that check ignores incarnations that are older than the marker.
 */
export class RebuildMark {
  constructor(private readonly volume: Volume) {}

  async set(): Promise<void> {
    const { volume } = this;
    await volume.createWith(volume.control(`rebuilt.${ulid()}`), "The store was made again at this time.\n", true);
    await volume.syncDirectory(volume.control("."));
  }

  async timeMs(): Promise<number | undefined> {
    const id = await this.newest();
    return id ? decodeTime(id) : undefined;
  }

  /** The ULID of the newest marker, or "" if there is none. The ids of earlier incarnations sort before it. */
  async newest(): Promise<string> {
    const names = (await this.volume.list(this.volume.control("."))) ?? [];
    const ids = names.flatMap((name) => NAME.exec(name)?.[1] ?? []);
    return ids.sort().at(-1) ?? "";
  }
}
