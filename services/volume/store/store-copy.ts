/**
 * Copies the service's own files between `.safefile` and a *history root*, a separate directory for the volume's
 * history. This is used to move the history while no replica runs.
 */
import { createHash } from "node:crypto";
import { type BigIntStats, constants, createReadStream } from "node:fs";
import * as fs from "node:fs/promises";
import { eachOf } from "../../model/async/each.js";
import { type Name, succeeded, unless, type Volume } from "../volume.js";

const PARALLEL = 8;
const READ_BYTES = 1024 * 1024;

const statOf = (at: string) => unless(["ENOENT"], fs.lstat(at, { bigint: true }));

export const removeAll = ({ at }: Name): Promise<void> => fs.rm(at, { recursive: true, force: true });

/** The size of all files at and below a name. A file with several names counts once. */
export async function bytesBelow({ at }: Name, seen = new Set<bigint>()): Promise<number> {
  const stats = await statOf(at);
  if (!stats || seen.has(stats.ino)) return 0;
  if (stats.isFile() && stats.nlink > 1n) seen.add(stats.ino);
  if (!stats.isDirectory()) return Number(stats.size);
  let sizeBytes = 0;
  for (const name of await fs.readdir(at)) sizeBytes += await bytesBelow({ at: `${at}/${name}` }, seen);
  return sizeBytes;
}

/** Makes a history root private to this process's user, like `.safefile`. */
export async function closeToOthers(root: Volume): Promise<void> {
  const { at } = root.control(".");
  // Ignore EPERM: the directory may be a mount point that root owns, and that this user writes through its group. The
  // data is still protected, because the entries in it are created with private modes.
  await succeeded(fs.chown(at, process.geteuid!(), -1), ["EPERM"]);
  await succeeded(fs.chmod(at, 0o700), ["EPERM"]);
}

export class StoreCopy {
  files = 0;
  sizeBytes = 0;
  /**
   * Maps the inode of a hard-linked source file to the path of its first copy. Further names are linked to that copy.
   */
  private readonly firstCopies = new Map<bigint, Promise<string>>();

  /**
   * Makes `target` a durable copy of `source`; the caller must fsync the parent of `target`. A file from an earlier run
   * is reused only if it has the same bytes.
   */
  async run({ at: source }: Name, { at: target }: Name): Promise<void> {
    const stats = await statOf(source);
    if (stats?.isFile()) return await this.file(source, target, stats);
    if (!stats?.isDirectory() || !(await statOf(target))?.isDirectory()) await removeAll({ at: target });
    if (!stats) return;
    if (!stats.isDirectory()) {
      const name = source.split("/").slice(5).join("/");
      throw new Error(`${name} is neither a file nor a directory, so it is not Safefile's. Move it out of the store`);
    }
    await succeeded(fs.mkdir(target, 0o700), ["EEXIST"]);
    const entries = await fs.readdir(source, { withFileTypes: true });
    const files = new Set(entries.filter((each) => each.isFile()).map(({ name }) => name));
    const others = new Set([...entries.map(({ name }) => name), ...(await fs.readdir(target))]);
    for (const name of files) others.delete(name);
    const copy = (name: string) => this.run({ at: `${source}/${name}` }, { at: `${target}/${name}` });
    await eachOf(others, 1, copy);
    await eachOf(files, PARALLEL, copy);
    await flush(target);
  }

  private async file(source: string, target: string, stats: BigIntStats): Promise<void> {
    const first = this.firstCopies.get(stats.ino);
    this.files += 1;
    if (first) {
      await removeAll({ at: target });
      return await fs.link(await first, target);
    }
    const copying = copyFile(source, target, stats).then(() => target);
    if (stats.nlink > 1n) this.firstCopies.set(stats.ino, copying);
    await copying;
    this.sizeBytes += Number(stats.size);
  }
}

async function copyFile(source: string, target: string, { size, mtime }: BigIntStats): Promise<void> {
  const digest = await digestOf(source);
  const found = await statOf(target);
  try {
    if (!found?.isFile() || found.size !== size || (await digestOf(target)) !== digest) {
      await removeAll({ at: target });
      await fs.copyFile(source, target, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
      await fs.chmod(target, 0o600);
      if ((await digestOf(target)) !== digest) throw new Error("a copy does not read back. Check both disks");
    }
    // Preserve the mtime, because mirror/lineage.ts dates its records of uploads by the mtimes of their files.
    await fs.utimes(target, mtime, mtime);
    await flush(target);
  } catch (error) {
    // Remove the copy. After a failed fsync, the page cache may hold bytes that are not on the disk, and the next run
    // would accept the file as complete (I10).
    await removeAll({ at: target }).catch(() => undefined);
    throw error;
  }
}

async function digestOf(file: string): Promise<string> {
  const digest = createHash("sha256");
  for await (const chunk of createReadStream(file, { highWaterMark: READ_BYTES })) digest.update(chunk);
  return digest.digest("hex");
}

async function flush(at: string): Promise<void> {
  await using handle = await fs.open(at);
  await handle.sync();
}
