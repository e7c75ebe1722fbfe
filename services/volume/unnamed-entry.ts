import fs from "node:fs";
import * as nodePath from "node:path";
import { promisify } from "node:util";
import type { LiveAttributes } from "../model/attributes/file-metadata.js";
import type { FilePath } from "../model/paths/path.js";
import { spelled } from "../model/paths/spelling.js";
import { onDisk } from "./on-disk.js";
import { ABSENT_CODES } from "./pool.js";
import { stallDetector } from "./stall-detector.js";
import { toStat } from "./stat.js";
import { type LiveName, type Name, type Stat, succeeded, unless, type Volume } from "./volume.js";
import { xattrsAt } from "./xattrs.js";

const link = promisify(fs.link);
const lstat = promisify(fs.lstat);
const rename = promisify(fs.rename);
const unlink = promisify(fs.unlink);
const readlink = promisify(fs.readlink);

/**
 * A directory entry whose name is not a valid path, so it is addressed by the raw bytes of the name. The parent
 * directory is held open, so another program cannot redirect the calls with a symlink (I12).
 */
export class UnnamedEntry implements AsyncDisposable {
  private readonly directory: Name;
  private readonly at: Buffer;

  private constructor(
    readonly volume: Volume,
    private readonly live: LiveName,
    name: Uint8Array,
    /** Returns a fresh temporary name below `.safefile/`. */
    private readonly nextName: () => string,
  ) {
    const directory = nodePath.posix.dirname(live.at);
    this.directory = { at: `${directory}/.` };
    this.at = Buffer.concat([Buffer.from(`${directory}/`), name]);
  }

  /** `name` is one component. Throws as `Volume.locate` does. */
  static async locate(
    volume: Volume,
    directory: FilePath | "",
    name: Uint8Array,
    nextName: () => string,
  ): Promise<UnnamedEntry> {
    // `locate` opens the parent of a path. So pass a dummy name in `directory`.
    const live = await volume.locate((directory === "" ? "x" : `${directory}/x`) as FilePath);
    return new UnnamedEntry(volume, live, name, nextName);
  }

  /** Undefined when nothing is there any more. */
  async stat(): Promise<Stat | undefined> {
    const found = await unless(ABSENT_CODES, stallDetector.watch(lstat(this.at, { bigint: true })));
    return found && toStat(found);
  }

  /** Undefined when it is no symbolic link. */
  readLink(): Promise<Uint8Array | undefined> {
    return unless([...ABSENT_CODES, "EINVAL"], stallDetector.watch(readlink(this.at, "buffer")));
  }

  async extended(): Promise<LiveAttributes> {
    return (await xattrsAt(spelled(this.at))).extended;
  }

  /** Runs `use` on a temporary hard link to the file, because `Volume` does not accept raw bytes as a name. */
  async held<T>(use: (held: Name) => Promise<T>): Promise<T> {
    const held = this.volume.control(this.nextName());
    await stallDetector.watch(link(this.at, held.at));
    try {
      return await use(held);
    } finally {
      await succeeded(this.volume.unlink(held), ["ENOENT"]);
    }
  }

  /** Renames the entry to `target`. If the entry is a directory, it may replace an empty directory. */
  async rename(target: Name): Promise<void> {
    await stallDetector.watch(rename(this.at, onDisk(target.at)));
    await this.volume.syncDirectory(this.directory);
  }

  async unlink(): Promise<void> {
    await stallDetector.watch(unlink(this.at));
    await this.volume.syncDirectory(this.directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.live[Symbol.asyncDispose]();
  }
}
