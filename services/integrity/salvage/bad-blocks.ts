import { setTimeout as sleep } from "node:timers/promises";
import { isHistoryName, shownName } from "../../volume/store/history-root.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { type Handle, unless, type Volume } from "../../volume/volume.js";
import { isQuarantined, storeFiles } from "./store-files.js";

/** The unit in which disks, and the checksums of btrfs, fail. */
export const BLOCK_BYTES = 4096;
/** The pauses before the retries of a block. */
const PAUSES_MS = [10, 100, 500];
/**
 * The most that is given up of one file, and the most files in one run. More than that is a failing device or server,
 * whose data may come back.
 */
const BAD_BYTES_MAX = 8 * 1024 * 1024;
const BAD_FILES_MAX = 64;

/** The volume fails as a whole, so its read errors prove no loss. */
export class VolumeFailingError extends Error {}

/** One file fails in too many blocks. It has the code of the read error that it stands for. */
export class FileFailingError extends Error {
  readonly code = "EIO";
}

export interface BadFile {
  readonly inode: bigint;
  readonly sizeBytes: number;
  /** The offsets of its bad blocks. */
  readonly offsets: Set<number>;
}

/** Undefined if the read fails as it does on a bad block. */
const attempt = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error: unknown) => {
    if (!isUnreadable(error)) throw error;
    return undefined;
  });

/**
 * Tells bad blocks from an outage, which gives the same errors, and remembers them for one verification or repair.
 *
 * Invariant: a block counts as bad only if each retry has failed, and another file of the same root was read right
 * after each. These reads bypass the page cache, which would answer during an outage. They also use new descriptors,
 * because a network file system may fail an old one for good.
 */
export class BadBlocks {
  /** By control name. */
  readonly files = new Map<string, BadFile>();

  constructor(
    readonly volume: Volume,
    private readonly signal?: AbortSignal,
  ) {}

  /**
   * As `handle.read`, with zeros for bad blocks, whose offsets it adds to `zeroed`. Throws VolumeFailingError and
   * FileFailingError.
   */
  async read(name: string, handle: Handle, into: Uint8Array, position: number, zeroed: number[] = []) {
    const count = await attempt(handle.read(into, position));
    if (count !== undefined) return count;
    const { inode, sizeBytes } = await this.retried(name, () => handle.stat());
    const known = this.files.get(name);
    const file = known?.inode === inode ? known : { inode, sizeBytes, offsets: new Set<number>() };
    this.assertFew(name, file);
    const end = Math.max(position, Math.min(sizeBytes, position + into.length));
    into.fill(0, 0, end - position);
    const take = (offset: number, block: Uint8Array): void =>
      into.set(block.subarray(Math.max(0, position - offset), end - offset), Math.max(0, offset - position));
    const failed: number[] = [];
    for (let offset = position - (position % BLOCK_BYTES); offset < end; offset += BLOCK_BYTES) {
      const block = await this.blockOf(handle, offset);
      if (block) take(offset, block);
      else if (file.offsets.has(offset)) zeroed.push(offset);
      // Notice an outage at the first block: on a soft NFS mount, each read may take minutes to fail.
      else if (failed.push(offset) === 1) await this.assertWorking(name);
    }
    for (const offset of await this.confirm(name, file, failed, take)) {
      file.offsets.add(offset);
      this.files.set(name, file);
      zeroed.push(offset);
    }
    this.assertFew(name, file);
    return end - position;
  }

  /** Retries the blocks at `offsets`, hands those that read to `take`, and returns the others. */
  async confirm(
    name: string,
    { inode }: BadFile,
    offsets: readonly number[],
    take: (offset: number, block: Uint8Array) => unknown,
  ): Promise<number[]> {
    const left = new Set(offsets);
    for (const pauseMs of PAUSES_MS) {
      if (left.size === 0) break;
      await sleep(pauseMs);
      await using handle = await this.retried(name, () => this.openDirect(name));
      if ((await handle.stat()).inode !== inode)
        throw Object.assign(new Error(`ESTALE: ${name} was replaced while it was read`), { code: "ESTALE" });
      for (const offset of left) {
        const block = await this.blockOf(handle, offset);
        if (!block) continue;
        left.delete(offset);
        await take(offset, block);
      }
      if (left.size > 0) await this.assertWorking(name);
    }
    return [...left];
  }

  /** Retries an open or a stat of `name`. It throws the error of that call only if the rest of the volume works. */
  async retried<T>(name: string, call: () => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries++)
      try {
        return await call();
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        await this.assertWorking(name);
        if (retries === PAUSES_MS.length) throw error;
        await sleep(PAUSES_MS[retries]);
      }
  }

  private assertFew(name: string, { offsets }: BadFile): void {
    if (isQuarantined(name)) return;
    const shown = shownName(this.volume, name);
    if ([...this.files.keys()].filter((each) => !isQuarantined(each)).length > BAD_FILES_MAX)
      throw new VolumeFailingError(
        `More than ${BAD_FILES_MAX} files have unreadable blocks, such as ${shown}, so the disk or its server is failing.`,
      );
    if (offsets.size * BLOCK_BYTES > BAD_BYTES_MAX)
      throw new FileFailingError(
        `More than ${BAD_BYTES_MAX / 2 ** 20} MiB of ${shown} are unreadable, so the file was left as it is. Check the disk and its server. If those bytes are gone for good, stop all replicas, replace the file by a backup or by a copy that ddrescue makes, and repair the volume.`,
      );
  }

  private async assertWorking(name: string): Promise<void> {
    if (await attempt(this.readsOtherThan(name))) return;
    throw new VolumeFailingError(
      `Neither ${shownName(this.volume, name)} nor the files beside it can be read, so the disk or the mount is failing.`,
    );
  }

  private async readsOtherThan(name: string): Promise<boolean> {
    const isBeside = (other: string): boolean =>
      other !== name && (!this.volume.roots || isHistoryName(other) === isHistoryName(name));
    const firstBlockOf = async (other: string) => {
      await using handle = await this.openDirect(other);
      return await this.blockOf(handle, 0);
    };
    let tried = 0;
    for await (const other of storeFiles(this.volume, isBeside)) {
      if ((await attempt(unless(["ENOENT", "ESTALE"], firstBlockOf(other))))?.length) return true;
      if (++tried === BAD_FILES_MAX) break;
    }
    return false;
  }

  private openDirect(name: string): Promise<Handle> {
    const { volume } = this;
    return volume.openDirect?.(volume.control(name)) ?? volume.openFollowed(volume.control(name));
  }

  private async blockOf(handle: Handle, offset: number): Promise<Uint8Array | undefined> {
    this.signal?.throwIfAborted();
    const block = Buffer.alloc(BLOCK_BYTES);
    const count = await attempt(handle.read(block, offset));
    return count === undefined ? undefined : block.subarray(0, count);
  }
}
