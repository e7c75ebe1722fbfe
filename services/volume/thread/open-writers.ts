/** `Volume.writersOf`. A lease or a lock is given up by the very next call, on the same thread. */
import fs from "node:fs";
import { constants } from "node:os";
import type { FileCalls } from "../calls.js";
import { release } from "../handle.js";
import { isLeased } from "../kernel-lease.js";
import { callInPool, lastError, libc, OPEN_PLAIN } from "../native.js";
import { onDisk } from "../on-disk.js";
import { codeOf, succeeded, type Writers } from "../volume.js";
import { releaseSync } from "./sync-calls.js";

const fcntl = libc.func("int fcntl(int fd, int command, int argument)");
const fcntlWithLock = libc.func("int fcntl(int fd, int command, _Inout_ uint8_t *lock)");
const flock = libc.func("int flock(int fd, int operation)");

const F_GETLK = 5;
const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_RDLCK = 0;
const F_WRLCK = 1;
const F_UNLCK = 2;
const LOCK_SH = 1;
const LOCK_NB = 4;
/** The size of struct flock, which begins with the type of the lock. */
const LOCK_BYTES = 32;
/** The errors of a file system or file server that keeps no locks, or has dropped the file. */
const NO_LOCKS = ["ENOLCK", "EINVAL", "ENOSYS", "ENOTSUP", "EOPNOTSUPP", "EACCES", "ENOENT", "ESTALE"];

/** What a failed open says about writers. Throws any other error. */
function afterFailedOpen(error: unknown): Writers {
  const code = codeOf(error) ?? "";
  // Samba or the NFS server has a write lease for one of its clients.
  if (isLeased(code)) return "open";
  if (["ENOENT", "ELOOP", "ENXIO"].includes(code)) return "none";
  if (["ESTALE", "EACCES"].includes(code)) return "unknown";
  throw error;
}

/**
 * The kernel grants a read lease only while no process has the file open for writing (fcntl(2)). An open for writing
 * waits while the lease is held, or fails with EAGAIN if it has O_NONBLOCK.
 */
export function askByLeaseSync(fd: number): Writers {
  // An open during the lease signals this process. The default, SIGIO, would end it, and SIGURG is ignored.
  if (fcntl(fd, F_SETSIG, constants.signals.SIGURG) !== 0) return "unknown";
  if (fcntl(fd, F_SETLEASE, F_RDLCK) !== 0) return isLeased(codeOf(lastError("fcntl"))) ? "open" : "unknown";
  fcntl(fd, F_SETLEASE, F_UNLCK);
  return "none";
}

/** Every record lock conflicts with this one. Read locks count, since an idle SQLite in WAL mode holds no others. */
function wholeFileLock(): Buffer {
  const lock = Buffer.alloc(LOCK_BYTES);
  lock.writeInt16LE(F_WRLCK);
  return lock;
}

function isLockedSync(fd: number): boolean {
  const lock = wholeFileLock();
  if (fcntlWithLock(fd, F_GETLK, lock) === 0 && lock.readInt16LE() !== F_UNLCK) return true;
  // flock(2) has no query. The caller's close ends this lock.
  return flock(fd, LOCK_SH | LOCK_NB) !== 0 && isLeased(codeOf(lastError("flock")));
}

export function writersAtSync(at: string): Writers {
  let fd: number;
  try {
    fd = fs.openSync(onDisk(at), OPEN_PLAIN);
  } catch (error) {
    return afterFailedOpen(error);
  }
  try {
    const writers = askByLeaseSync(fd);
    return writers === "unknown" && isLockedSync(fd) ? "locked" : writers;
  } finally {
    releaseSync(fd);
  }
}

/**
 * On a network volume, the server knows the record locks of all hosts. A lease, which `askByLease` takes if it is given,
 * knows only this host. No lock is taken, since a frozen replica would keep it.
 */
export async function writersOnNetwork(
  calls: FileCalls,
  at: string,
  askByLease: ((fd: number) => Promise<Writers>) | undefined,
): Promise<Writers> {
  const fd = await calls.open(at, OPEN_PLAIN).catch(afterFailedOpen);
  if (typeof fd !== "number") return fd;
  try {
    if ((await askByLease?.(fd)) === "open") return "open";
    const lock = wholeFileLock();
    const isAnswered = await succeeded(callInPool(fcntlWithLock, fd, F_GETLK, lock), NO_LOCKS);
    return isAnswered && lock.readInt16LE() !== F_UNLCK ? "locked" : "unknown";
  } finally {
    await release(calls, fd);
  }
}
