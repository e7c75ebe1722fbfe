import { setTimeout as sleep } from "node:timers/promises";
import { isHistoryName, shownName } from "../../volume/store/history-root.js";
import { BLOCK_BYTES } from "../../volume/store/originals.js";
import { isUnreadable, unlessUnreadable } from "../../volume/unreadable.js";
import { type Handle, unless, type Volume } from "../../volume/volume.js";
import { holdsRevisions, isQuarantined, storeFiles } from "./store-files.js";

/** The pauses before the retries of a block. */
const PAUSES_MS = [10, 100, 500];
/**
 * The most that is given up of one file, and the most files in one run. More than that is a failing device or server,
 * whose data may come back.
 */
const BAD_BYTES_MAX = 8 * 1024 * 1024;
const BAD_FILES_MAX = 64;
/**
 * How often a sound block is read after each retry. Whatever share of reads fails at random, a block then fails all its
 * retries while these all succeed in less than one of 100,000 cases.
 */
const CONTROL_READS = 16;
/** How many blocks of a file are tried, evenly spread, to find one that reads. */
const SAMPLE_BLOCKS = 8;

const LEFT_AS_IT_IS =
  "so the file was left as it is. Check the disk and its server. If those bytes are gone for good, stop all replicas, replace the file by a backup or by a copy that ddrescue makes, or move it to found/, and repair the volume.";

/** The volume fails as a whole, so its read errors prove no loss. */
export class VolumeFailingError extends Error {}

/** One file fails in too many blocks, or in all. It has the code of the read error that it stands for. */
export class FileFailingError extends Error {
  readonly code = "EIO";
}

export interface BadFile {
  readonly inode: bigint;
  readonly sizeBytes: number;
  /** The offsets of its bad blocks. */
  readonly offsets: Set<number>;
  /** Set if no part of it reads, as in an outage. It gets no zeros then. */
  isAway?: true;
}

/**
 * Tells bad blocks from an outage, which gives the same errors, and remembers them for one verification or repair.
 *
 * Invariant: a block counts as bad only if each retry has failed, a sound block has read without fail right after each,
 * and no block of this run has both failed and read. These reads bypass the page cache, which would answer during an
 * outage, and may fail a sound block for its neighbour. They also use new descriptors, because a network file system
 * may fail an old one for good.
 */
export class BadBlocks {
  /** By control name. */
  readonly files = new Map<string, BadFile>();
  /** A file with a block that has both failed and read. */
  private unsteady: string | undefined;

  constructor(
    readonly volume: Volume,
    private readonly signal?: AbortSignal,
  ) {}

  /**
   * As `handle.read`, with zeros for bad blocks, whose offsets it adds to `zeroed`. Throws VolumeFailingError and
   * FileFailingError.
   */
  async read(name: string, handle: Handle, into: Uint8Array, position: number, zeroed: number[] = []) {
    const count = await unlessUnreadable(handle.read(into, position));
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
      if (block && file.offsets.has(offset)) this.unsteady = name;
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
    if (zeroed.length > 0) this.assertSteady();
    return end - position;
  }

  /** Retries the blocks at `offsets`, hands those that read to `take`, and returns the others. Throws as `read`. */
  async confirm(
    name: string,
    file: BadFile,
    offsets: readonly number[],
    take: (offset: number, block: Uint8Array) => unknown,
  ): Promise<number[]> {
    const left = new Set(offsets);
    for (const [round, pauseMs] of PAUSES_MS.entries()) {
      if (left.size === 0) break;
      await sleep(pauseMs);
      await using handle = await this.retried(name, () => this.openDirect(name));
      if ((await handle.stat()).inode !== file.inode)
        throw Object.assign(new Error(`ESTALE: ${name} was replaced while it was read`), { code: "ESTALE" });
      for (const offset of left) {
        const block = await this.blockOf(handle, offset);
        if (!block) continue;
        if (round > 0 || file.offsets.has(offset)) this.unsteady = name;
        left.delete(offset);
        await take(offset, block);
      }
      if (left.size === 0) break;
      if (await this.controlIn(name, handle, file.sizeBytes)) continue;
      await this.assertWorking(name);
      if (round === PAUSES_MS.length - 1 && (await this.isAway(name, file))) file.isAway = true;
    }
    if (left.size > 0) this.assertSteady();
    return [...left];
  }

  private assertSteady(): void {
    if (this.unsteady === undefined) return;
    throw new VolumeFailingError(
      `Reads of ${shownName(this.volume, this.unsteady)} fail at some times and succeed at others, so the disk or the mount is failing. Nothing was given up for that.`,
    );
  }

  /** Looks for a block of the file that reads, and reads it again and again. False if it finds none. */
  private async controlIn(name: string, handle: Handle, sizeBytes: number): Promise<boolean> {
    const blocks = Math.ceil(sizeBytes / BLOCK_BYTES);
    const samples = Math.min(blocks, SAMPLE_BLOCKS);
    for (let sample = 0; sample < samples; sample++) {
      const offset = BLOCK_BYTES * Math.round((sample * (blocks - 1)) / Math.max(1, samples - 1));
      if (!(await this.blockOf(handle, offset))) continue;
      for (let count = 0; count < CONTROL_READS && this.unsteady === undefined; count++)
        if (!(await this.blockOf(handle, offset))) this.unsteady = name;
      return true;
    }
    return false;
  }

  /**
   * For a file of which no sample reads: whether that looks like an outage. Bad sectors seldom take all of a large
   * file, or all packs and head tables.
   */
  private async isAway(name: string, { sizeBytes }: BadFile): Promise<boolean> {
    if (holdsRevisions(name) && sizeBytes >= SAMPLE_BLOCKS * BLOCK_BYTES) return true;
    const isOfPacks = (other: string): boolean => /^history(\/packs(\/|$)|$)/.test(other);
    return isOfPacks(name) && (await this.readsAny((other) => other !== name && isOfPacks(other))) === false;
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

  private assertFew(name: string, { offsets, isAway }: BadFile): void {
    if (isQuarantined(name)) return;
    const shown = shownName(this.volume, name);
    if ([...this.files.keys()].filter((each) => !isQuarantined(each)).length > BAD_FILES_MAX)
      throw new VolumeFailingError(
        `More than ${BAD_FILES_MAX} files have unreadable blocks, such as ${shown}, so the disk or its server is failing.`,
      );
    if (isAway) throw new FileFailingError(`No part of ${shown} can be read, ${LEFT_AS_IT_IS}`);
    if (offsets.size * BLOCK_BYTES > BAD_BYTES_MAX)
      throw new FileFailingError(
        `More than ${BAD_BYTES_MAX / 2 ** 20} MiB of ${shown} are unreadable, ${LEFT_AS_IT_IS}`,
      );
  }

  private async assertWorking(name: string): Promise<void> {
    const isBeside = (other: string): boolean =>
      other !== name && (!this.volume.roots || isHistoryName(other) === isHistoryName(name));
    if (await unlessUnreadable(this.readsAny(isBeside))) return;
    throw new VolumeFailingError(
      `Neither ${shownName(this.volume, name)} nor the files beside it can be read, so the disk or the mount is failing.`,
    );
  }

  /** Whether one of the wanted files reads. Undefined if there is none. */
  private async readsAny(isWanted: (name: string) => boolean): Promise<boolean | undefined> {
    const firstBlockReads = async (other: string) => {
      await using handle = await this.openDirect(other);
      return await this.controlIn(other, handle, 1);
    };
    let tried = 0;
    for await (const other of storeFiles(this.volume, isWanted)) {
      if (await unlessUnreadable(unless(["ENOENT", "ESTALE"], firstBlockReads(other)))) return true;
      if (++tried === BAD_FILES_MAX) break;
    }
    return tried > 0 ? false : undefined;
  }

  private openDirect(name: string): Promise<Handle> {
    const { volume } = this;
    return volume.openDirect?.(volume.control(name)) ?? volume.openFollowed(volume.control(name));
  }

  private async blockOf(handle: Handle, offset: number): Promise<Uint8Array | undefined> {
    this.signal?.throwIfAborted();
    const block = Buffer.alloc(BLOCK_BYTES);
    const count = await unlessUnreadable(handle.read(block, offset));
    return count === undefined ? undefined : block.subarray(0, count);
  }
}
