import { decodeTime, ulid } from "ulid";
import type { Volume } from "../../volume/volume.js";

const NAME = /^rebuilt\.([0-7][0-9A-HJKMNP-TV-Z]{25})$/;

/**
 * The marker file `rebuilt.<ulid>` records when `.safefile` was rebuilt under the volume's old id.
 *
 * Normally, if Redis lists an incarnation (one run of a replica process) that the volume does not know, the Redis keys
 * belong to another copy of the volume. A rebuild forgets earlier incarnations, so those older than the marker are
 * exempt from that check.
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
