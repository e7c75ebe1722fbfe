/** Lists, creates and locks the target directory in which a volume is going to be rebuilt. */
import { constants } from "node:fs";
import { mkdir, readdir } from "node:fs/promises";
import { lastError, libc } from "../native.js";
import { pool } from "../pool.js";
import { codeOf, type Name, succeeded, unless } from "../volume.js";

const flock = libc.func("int flock(int fd, int operation)");
const LOCK_AT_ONCE = 2 | 4;

/** The names in `directory`, without ext4's `lost+found`. Undefined if the directory does not exist. */
export const namesInTarget = async (directory: string): Promise<string[] | undefined> =>
  (await unless(["ENOENT"], readdir(directory)))?.filter((name) => name !== "lost+found").sort();

/**
 * Creates the directory, but not its parents: a missing parent points to a mistyped path or a missing mount. It is
 * closed to others until the rebuild knows its rights.
 */
export const makeTarget = (directory: string): Promise<boolean> => succeeded(mkdir(directory, 0o700), ["EEXIST"]);

/** Locks a file until it is released or this process ends. Undefined while another process holds it. */
export async function lockFile({ at }: Name): Promise<AsyncDisposable | undefined> {
  const fd = await pool.open(at, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  const error = flock(fd, LOCK_AT_ONCE) === 0 ? undefined : lastError("flock");
  // Only contention counts as failure. On a file system without flock(2), proceed unlocked.
  if (!["EAGAIN", "EWOULDBLOCK"].includes(codeOf(error) ?? "")) return { [Symbol.asyncDispose]: () => pool.close(fd) };
  await pool.close(fd);
  return undefined;
}
