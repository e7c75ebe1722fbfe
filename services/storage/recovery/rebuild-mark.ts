import { decodeTime, ulid } from "ulid";
import type { Volume } from "../../volume/volume.js";

const NAME = /^rebuilt\.([0-7][0-9A-HJKMNP-TV-Z]{25})$/;

/**
 * `rebuilt.<ulid>` says that the store was made again at that time, under the volume's old id. Redis may name earlier
 * incarnations of which the store has no file, so those do not prove that its keys belong to another copy.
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

  /** The ids of earlier incarnations sort before the result. Empty without a mark. */
  async newest(): Promise<string> {
    const names = (await this.volume.list(this.volume.control("."))) ?? [];
    const ids = names.flatMap((name) => NAME.exec(name)?.[1] ?? []);
    return ids.sort().at(-1) ?? "";
  }
}
