/**
 * Sets atime and mtime to the nanosecond, through libc. Node's own functions take seconds as a double, which is precise
 * only to microseconds.
 */
import { callInPool, lastError, libc } from "./native.js";
import { cString } from "./on-disk.js";

const futimens = libc.func("int futimens(int fd, const int64_t *times)");
const utimensat = libc.func("int utimensat(int at, const char *path, const int64_t *times, int flags)");

const NS = 1_000_000_000n;
const AT_FDCWD = -100;
const AT_SYMLINK_NOFOLLOW = 0x100;

/** Encodes a time as two struct timespec, for atime and mtime. `tv_nsec` must not be negative, even before 1970. */
export function timesOf(timeNs: bigint): BigInt64Array {
  const nanos = ((timeNs % NS) + NS) % NS;
  const seconds = (timeNs - nanos) / NS;
  return BigInt64Array.of(seconds, nanos, seconds, nanos);
}

export async function setTime(fd: number, timeNs: bigint): Promise<void> {
  await callInPool(futimens, fd, timesOf(timeNs));
}

/** As `setTime`, on this thread. */
export function setTimeSync(fd: number, timeNs: bigint): void {
  if (futimens(fd, timesOf(timeNs)) !== 0) throw lastError("futimens");
}

/** Like `setTime`, by path. If the path is a symlink, it sets the times of the link itself. */
export async function setTimeAt(path: string, timeNs: bigint): Promise<void> {
  await callInPool(utimensat, AT_FDCWD, cString(path), timesOf(timeNs), AT_SYMLINK_NOFOLLOW);
}
