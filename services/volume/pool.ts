/** Promise wrappers for node:fs that work on plain descriptors. They cost a third as much as `FileHandle` does. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { promisify } from "node:util";
import type { FileCalls, FileFill } from "./calls.js";
import { throwIfCancelled } from "./cancellation.js";
import { dataIn } from "./holes.js";
import { beginWriteBack, OPEN_PLAIN, openBeneath, renameNew, writeBack } from "./native.js";
import { atPath, atPaths, onDisk, spelledNames } from "./on-disk.js";
import { stallDetector, tracked } from "./stall-detector.js";
import { toStat } from "./stat.js";
import { setTime } from "./times.js";
import { codeOf, type FileOwner, type Inspected, type Stat, unless } from "./volume.js";

export { copyWithHoles as copyFile } from "./holes.js";

/** Errors that say that nothing is at a name. */
export const ABSENT_CODES = ["ENOENT", "ENOTDIR"];

const readPiece = promisify(fs.read);
const writePiece = promisify(fs.write);

const stat = (call: (done: (error: Error | null, stats: fs.BigIntStats) => void) => void): Promise<Stat> =>
  stallDetector.watch(
    new Promise((resolve, reject) => call((error, stats) => (error ? reject(error) : resolve(toStat(stats))))),
  );

const makeDirectory = promisify(fs.mkdir);

/** How many bytes `inspect` reads, and digests on the event loop, at once. */
const INSPECTED_BYTES = 256 * 1024;

/**
 * Runs each call on Node's thread pool. Some methods, such as `survey`, exist only to batch several system calls, which
 * the pool cannot do. They return an empty result here, which makes the caller use the individual calls.
 */
export const pool: FileCalls = {
  open: tracked(atPath(promisify(fs.open))),
  openBeneath,
  close: tracked(promisify(fs.close)),
  read: tracked(async (fd, into, position) => (await readPiece(fd, into, 0, into.length, position)).bytesRead),
  write: tracked(async (fd, bytes, position) => (await writePiece(fd, bytes, 0, bytes.length, position)).bytesWritten),
  writeBack,
  fill: (fd, filling) => fill(fd, filling, beginWriteBack),
  statBeneath: async (root, path, name) => {
    const found = await pool.findBeneath(root, path, name);
    if (found) await pool.close(found.directory);
    return found && { stat: found.stat };
  },
  findBeneath: async (root, path, name) => {
    const directory = await pool.openBeneath(root, path);
    if (directory === undefined) return undefined;
    try {
      return { directory, stat: await unless(ABSENT_CODES, pool.lstat(`/proc/self/fd/${directory}/${name}`)) };
    } catch (error) {
      await pool.close(directory);
      throw error;
    }
  },
  survey: async () => [],
  listBeneath: async () => undefined,
  listAll: async () => [],
  statAndRead: async () => undefined,
  examineBeneath: async () => undefined,
  accessBeneath: async () => undefined,
  isChangeable: async () => false,
  isBare: async () => false,
  readPiece: async () => undefined,
  inspect: async (fd, sizeBytes) => {
    const digest = createHash("sha256");
    const piece = Buffer.allocUnsafe(Math.min(INSPECTED_BYTES, sizeBytes));
    for (let done = 0; done < sizeBytes; ) {
      throwIfCancelled(done);
      const bytesRead = await pool.read(fd, piece.subarray(0, sizeBytes - done), done);
      if (bytesRead === 0) break;
      digest.update(piece.subarray(0, bytesRead));
      done += bytesRead;
    }
    return { stat: await pool.fstat(fd), sha256: digest.digest() };
  },
  fstat: (fd) => stat((done) => fs.fstat(fd, { bigint: true }, done)),
  lstat: (path) => stat((done) => fs.lstat(onDisk(path), { bigint: true }, done)),
  fchmod: tracked(promisify(fs.fchmod)),
  chmod: tracked(atPath(promisify(fs.chmod))),
  fchown: tracked(promisify(fs.fchown)),
  futimens: setTime,
  utimes: tracked(atPath(promisify(fs.utimes))),
  rename: tracked(atPaths(promisify(fs.rename))),
  renameNew,
  link: tracked(atPaths(promisify(fs.link))),
  unlink: tracked(atPath(promisify(fs.unlink))),
  mkdir: tracked(async (path, mode) => void (await makeDirectory(onDisk(path), mode))),
  rmdir: tracked(atPath(promisify(fs.rmdir))),
  readdir: tracked(spelledNames),
};

/**
 * Opens a plain file, reads one range and closes the file. Undefined means that the caller must make these calls
 * itself. Only for a local volume, because it reads through the page cache.
 */
export async function readInPool(path: string, sizeBytes: number, position: number): Promise<Uint8Array | undefined> {
  const fd = await pool.open(path, OPEN_PLAIN).catch(() => undefined);
  if (fd === undefined) return undefined;
  try {
    const stat = await pool.fstat(fd);
    if (stat.type !== "file") return undefined;
    const piece = Buffer.allocUnsafe(Math.max(0, Math.min(sizeBytes, stat.sizeBytes - position)));
    return (await pool.read(fd, piece, position)) === piece.length ? piece : undefined;
  } finally {
    await pool.close(fd).catch(() => undefined); // nothing was written
  }
}

/** Implements `FileCalls.fill`. `afterWrite` may start the write-back. */
export async function fill(
  fd: number,
  filling: FileFill,
  afterWrite?: (fd: number) => Promise<void>,
): Promise<Inspected> {
  const { bytes, mtimeNs } = filling;
  await writeContent(fd, bytes);
  await afterWrite?.(fd);
  await pool.futimens(fd, mtimeNs);
  return await setModeAndOwner(fd, filling, await pool.inspect(fd, bytes.length));
}

/** Writes the content of an empty file. Blocks of zeros become holes. */
export async function writeContent(fd: number, bytes: Uint8Array): Promise<void> {
  let end = 0;
  for (const [from, to] of dataIn(bytes, 0))
    for (end = from; end < to; ) end += some(await pool.write(fd, bytes.subarray(end, to), end));
  if (end < bytes.length) await ftruncate(fd, bytes.length);
}

/** Sets mode and owner only if they differ, which is rare: on a network volume each call is a round trip. */
export async function setModeAndOwner(fd: number, { owner, mode }: FileFill, inspected: Inspected): Promise<Inspected> {
  const { stat } = inspected;
  const isGiven = owner !== undefined && (owner.uid !== stat.owner.uid || owner.gid !== stat.owner.gid);
  if (stat.mode === mode && !isGiven) return inspected;
  if (stat.mode !== mode) await pool.fchmod(fd, mode);
  if (isGiven) await setOwner(fd, owner);
  return { ...inspected, stat: await pool.fstat(fd) };
}

/**
 * Returns `bytesWritten`, or throws EIO if it is zero. A write loop that makes no progress would otherwise never end.
 */
export function some(bytesWritten: number): number {
  if (bytesWritten === 0) throw Object.assign(new Error("the file system wrote nothing"), { code: "EIO" });
  return bytesWritten;
}

/** Errors of a chown that this process may not make. EINVAL: its user namespace does not map the id. */
export const NOT_GIVEN = ["EPERM", "EINVAL"];

/**
 * Sets the owner and group of an open file. If that is not permitted, it tries the group alone: only root may change
 * the owner, but any user may set one of their own groups. Returns whether the group was set.
 */
export async function setOwner(fd: number, { uid, gid }: FileOwner): Promise<boolean> {
  for (const user of [uid, -1])
    try {
      await pool.fchown(fd, user, gid);
      return true;
    } catch (error) {
      if (!NOT_GIVEN.includes(codeOf(error) ?? "")) throw error;
    }
  return false;
}

// These calls may block for long, so they always use Node's pool, never the single worker thread of thread.ts.
export const writev = tracked(promisify(fs.writev));
export const fdatasync = tracked(promisify(fs.fdatasync));
export const fsync = tracked(promisify(fs.fsync));
export const ftruncate = tracked(promisify(fs.ftruncate));
const statfsInPool = tracked(promisify(fs.statfs));

/**
 * `blocks` and `bavail` count units of `blockBytes`, which is f_frsize. f_bsize is only the best size of a transfer,
 * and 256 times larger on virtiofs. It stands in where an early Node 24, installed by hand, lacks f_frsize.
 */
export async function statfs(at: string) {
  const { type, bsize, frsize, blocks, bavail, files, ffree } = await statfsInPool(at);
  return { type, blockBytes: frsize || bsize, blocks, bavail, files, ffree };
}
