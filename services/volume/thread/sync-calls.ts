/** Synchronous file-system calls. They block, so they are meant for worker threads, not for the main event loop. */

import { hash } from "node:crypto";
import fs from "node:fs";
import type { ExaminedEntry, FileFill } from "../calls.js";
import { dataIn } from "../holes.js";
import { beginWriteBackSync, hasXattrsSync, OPEN_PLAIN, openBeneathSync } from "../native.js";
import { onDisk } from "../on-disk.js";
import { ABSENT_CODES, NOT_GIVEN, some } from "../pool.js";
import { toAccess } from "../rights.js";
import { toStat } from "../stat.js";
import { setTimeSync } from "../times.js";
import { DurabilityError, type Inspected, type Stat, unlessCode } from "../volume.js";
import { tryXattrsOfSync } from "../xattrs.js";

/** Runs a call whose failure may mean that written bytes are lost. Any error is rethrown as a DurabilityError. */
export function durably(call: (fd: number) => void, fd: number): void {
  try {
    call(fd);
  } catch (error) {
    throw new DurabilityError(error);
  }
}

export const statOfSync = (fd: number): Stat => toStat(fs.fstatSync(fd, { bigint: true }));

export function statIfExistsSync(at: string): Stat | undefined {
  const found = unlessCode(ABSENT_CODES, () => fs.lstatSync(onDisk(at), { bigint: true, throwIfNoEntry: false }));
  return found && toStat(found);
}

/** Closes a descriptor that was not written to, and ignores errors. */
export function releaseSync(fd: number): void {
  try {
    fs.closeSync(fd);
  } catch {
    // Nothing was written to it, so nothing is lost.
  }
}

/** Holds the directory `path` below `root` open for `use`. Undefined if it cannot be opened. */
export function withDirectorySync<T>(root: number, path: string, use: (directory: number) => T): T | undefined {
  const directory = openBeneathSync(root, path);
  if (directory === undefined) return undefined;
  try {
    return use(directory);
  } finally {
    releaseSync(directory);
  }
}

/** Holds a plain file open for `use`. Undefined for anything else, and if it cannot be opened. */
export function withPlainSync<T>(path: string, use: (fd: number, stat: Stat) => T): T | undefined {
  let fd: number;
  try {
    fd = fs.openSync(onDisk(path), OPEN_PLAIN);
  } catch {
    return undefined;
  }
  try {
    const stat = statOfSync(fd);
    return stat.type === "file" ? use(fd, stat) : undefined;
  } finally {
    releaseSync(fd);
  }
}

export function readAtSync(
  fd: number,
  sizeBytes: number,
  position: number,
  into = Buffer.allocUnsafeSlow(sizeBytes),
): Buffer {
  let done = 0;
  for (let read = -1; read !== 0 && done < sizeBytes; done += read)
    read = fs.readSync(fd, into, done, sizeBytes - done, position + done);
  return into.subarray(0, done);
}

let scratch = Buffer.alloc(0);

/**
 * Reads the first bytes of a file into a shared buffer, which the next call overwrites. Copy the result before sending
 * it to another thread.
 */
export function readScratchSync(fd: number, sizeBytes: number): Buffer {
  if (scratch.length < sizeBytes) scratch = Buffer.allocUnsafeSlow(sizeBytes);
  return readAtSync(fd, sizeBytes, 0, scratch);
}

export function inspectSync(fd: number, sizeBytes: number): Inspected {
  const sha256 = hash("sha256", readScratchSync(fd, sizeBytes), "binary");
  // Converting the digest from a string is cheaper than asking `hash` for a buffer: `Buffer.from` uses Node's shared
  // pool, whereas `hash` would allocate.
  return { stat: statOfSync(fd), sha256: Buffer.from(sha256, "latin1") };
}

/** Sets owner and group, or only the group if this process may not change the owner. */
function giveSync(fd: number, uid: number, gid: number): void {
  const isGiven = unlessCode(NOT_GIVEN, () => fs.fchownSync(fd, uid, gid) ?? true);
  if (!isGiven) unlessCode(NOT_GIVEN, () => fs.fchownSync(fd, -1, gid));
}

/** Appends to a file that ends at `offset`. Blocks of zeros become holes. */
export function writeContentSync(fd: number, bytes: Uint8Array, offset = 0): void {
  let end = 0;
  for (const [from, to] of dataIn(bytes, offset))
    for (end = from; end < to; ) end += some(fs.writeSync(fd, bytes, end, to - end, offset + end));
  if (end < bytes.length) fs.ftruncateSync(fd, offset + bytes.length);
}

/** Writes an empty file's content and attributes, and returns its stat and read-back digest (`FileCalls.fill`). */
export function fillSync(fd: number, { bytes, mode, mtimeNs, owner }: FileFill): Inspected {
  writeContentSync(fd, bytes);
  beginWriteBackSync(fd);
  setTimeSync(fd, mtimeNs);
  const found = inspectSync(fd, bytes.length);
  const isGiven = owner !== undefined && (owner.uid !== found.stat.owner.uid || owner.gid !== found.stat.owner.gid);
  if (found.stat.mode === mode && !isGiven) return found;
  fs.fchmodSync(fd, mode);
  if (isGiven) giveSync(fd, owner.uid, owner.gid);
  return { ...found, stat: statOfSync(fd) };
}

export function accessOfOpenSync(directory: number) {
  const found = tryXattrsOfSync(directory);
  return found && toAccess(fs.fstatSync(directory), found);
}

/** The stat of an entry. For a file, also whether it has extended attributes, and its digest if it has `sizeBytes`. */
export function examineSync(at: string, sizeBytes: number, found = statIfExistsSync(at)): ExaminedEntry | undefined {
  if (found?.type !== "file") return { stat: found };
  return withPlainSync(at, (fd, stat) => {
    const hasXattrs = hasXattrsSync(fd);
    if (stat.sizeBytes !== sizeBytes) return { stat, hasXattrs };
    return { stat, hasXattrs, sha256: hash("sha256", readAtSync(fd, sizeBytes, 0), "buffer") };
  });
}
