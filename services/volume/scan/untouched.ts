/** The kernel calls with which a scanner reads a local volume without updating access times. */
import fs, { constants } from "node:fs";
import { pastLease } from "../kernel-lease.js";
import { callInPool, lastError, libc, OPEN_PLAIN } from "../native.js";
import { cString } from "../on-disk.js";
import { pool } from "../pool.js";
import { codeOf } from "../volume.js";

const openat = libc.func("int openat(int at, const char *path, int flags)");
/**
 * The system call number of getdents64, for which glibc has no wrapper before 2.30. It is 61 on arm64 and on all newer
 * 64-bit architectures.
 */
const GETDENTS64 = ({ x64: 217, ppc64: 202, s390x: 220 } as Record<string, number>)[process.arch] ?? 61;
const getdents = libc.func("long syscall(long number, int fd, _Out_ uint8_t *entries, size_t size)");
const lseek = libc.func("int64_t lseek(int fd, int64_t offset, int whence)");

const O_CLOEXEC = 0o2000000;
const SEEK_DATA = 3;
const SEEK_HOLE = 4;
const READ = constants.O_RDONLY | OPEN_PLAIN | O_CLOEXEC;

/** Opens `name` for reading, with O_NOATIME if permitted. Only the owner and root may use that flag. */
export function openUntouchedSync(directory: number, name: string, flags = 0): number {
  let fd: number = openat(directory, cString(name), READ | flags | constants.O_NOATIME);
  if (fd < 0 && codeOf(lastError("openat")) === "EPERM") fd = openat(directory, cString(name), READ | flags);
  if (fd < 0) throw lastError("openat");
  return fd;
}

/** Like `openUntouchedSync`, but asynchronous. It also waits for another program's kernel lease on the file to end. */
export const openUntouched = (path: string): Promise<number> =>
  pastLease(() => pool.open(path, READ | constants.O_NOATIME)).catch((error: unknown) => {
    if (codeOf(error) !== "EPERM") throw error;
    return pastLease(() => pool.open(path, READ));
  });

/**
 * Waits for a write(2) that is in progress. A write sets the file's times first and copies its bytes afterwards. So a
 * read can overlap a write even if the times before and after the read are equal.
 *
 * A write holds the inode's lock. On ext4, btrfs and tmpfs, SEEK_DATA takes that lock, and so blocks until the write
 * ends. XFS takes the lock for every read anyway. The result of the seek does not matter.
 */
export const awaitWritesSync = (fd: number): void => void lseek(fd, 0, SEEK_DATA);

export const awaitWrites = (fd: number): Promise<unknown> => callInPool(lseek, fd, 0, SEEK_DATA).catch(() => undefined);

/** Where the next data begins, from `position` on. Throws ENXIO if only a hole is left. */
export const nextData = (fd: number, position: number): Promise<number> => callInPool(lseek, fd, position, SEEK_DATA);

/** Where the next hole begins, from `position` on. The end of the file counts as a hole. */
export const nextHole = (fd: number, position: number): Promise<number> => callInPool(lseek, fd, position, SEEK_HOLE);

let entries: Buffer | undefined;

/** The names in an open directory, with one character for each byte. Node's readdir would set the access time. */
export function namesSync(directory: number): string[] {
  entries ??= Buffer.allocUnsafeSlow(64 * 1024);
  const fd = openUntouchedSync(directory, ".", constants.O_DIRECTORY);
  try {
    const names: string[] = [];
    for (;;) {
      const sizeBytes = Number(getdents(GETDENTS64, fd, entries, entries.length));
      if (sizeBytes < 0) throw lastError("getdents64");
      if (sizeBytes === 0) return names;
      // A struct linux_dirent64 has its length at byte 16, and its name from byte 19 on.
      for (let at = 0; at < sizeBytes; at += entries.readUInt16LE(at + 16)) {
        const name = entries.toString("latin1", at + 19, entries.indexOf(0, at + 19));
        if (name !== "." && name !== "..") names.push(name);
      }
    }
  } finally {
    fs.closeSync(fd);
  }
}
