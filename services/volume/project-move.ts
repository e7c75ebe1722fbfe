/**
 * Lets a staged entry enter a directory with a project quota, which takes only inodes of its own project
 * (rename-boundary.ts). The owner of an inode may change its project, and the kernel charges the quota then.
 */
import { randomUUID } from "node:crypto";
import { constants, readFileSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { readEntries } from "./live-entries.js";
import { callInPool, libc, OPEN_PLAIN } from "./native.js";
import { networkFileCalls } from "./network-calls.js";
import { pool, statfs } from "./pool.js";
import { projectOf, setProject } from "./rename-boundary.js";
import { stallDetector } from "./stall-detector.js";
import { makeSymlink, readLink } from "./symlinks.js";
import type { RestoredEntry, Stat } from "./volume.js";
import { xattrsAt } from "./xattrs.js";

const renameat2 = libc.func("int renameat2(int from, const char *source, int to, const char *target, uint32_t flags)");
const AT_FDCWD = -100;
const RENAME_EXCHANGE = 2;
const OWNER_READS = 0o400;

/** The kernel changes projects only in the initial user namespace, which maps all users. */
export function maySetProjects(): boolean {
  try {
    return /^\s*0\s+0\s+4294967295\s*$/.test(readFileSync("/proc/self/uid_map", "utf8"));
  } catch {
    // A kernel without user namespaces lacks the file.
    return true;
  }
}

/**
 * Throws EDQUOT unless the project of an open directory has enough quota left. For such a directory, statfs shows the
 * quota.
 */
export async function assertQuota(directory: number, { sizeBytes, quotas }: RestoredEntry): Promise<void> {
  const at = `/proc/self/fd/${directory}/.`;
  const { id } = await projectOf(at);
  const { bavail, bsize } = await statfs(at);
  const leftBytes = (quotas?.get(id) ?? bavail * bsize) - bsize * Math.ceil(sizeBytes / bsize);
  quotas?.set(id, leftBytes);
  if (leftBytes < 0) throw Object.assign(new Error("EDQUOT: the project's quota is used up"), { code: "EDQUOT" });
}

/** Assigns the quota project of an open directory to `staged`, recursively. False if that is not possible. */
export async function moveToProject(staged: string, directory: number): Promise<boolean> {
  const { id, isInherited } = await projectOf(`/proc/self/fd/${directory}/.`);
  if (!isInherited || !maySetProjects()) return false;
  const stat = await networkFileCalls.lstat(staged);
  await (stat.type === "symlink" ? remakeLink(staged, stat, id) : assign(staged, id, true));
  return true;
}

/** Sets the project bottom-up. After a crash, the rename then fails with EXDEV again, which resumes this work. */
async function assign(at: string, id: number, handsOn: boolean): Promise<void> {
  const { type, mode, specialBits = 0 } = await networkFileCalls.lstat(at);
  if (type !== "file" && type !== "directory") return;
  const isShut = type === "file" && !(mode & OWNER_READS);
  if (isShut) await pool.chmod(at, mode | specialBits | OWNER_READS);
  const fd = await pool.open(at, constants.O_RDONLY | OPEN_PLAIN);
  try {
    if (type === "directory") for (const { name } of await readEntries(at)) await assign(`${at}/${name}`, id, handsOn);
    await setProject(fd, { id, isInherited: handsOn && type === "directory" });
    // XFS clears the setuid and setgid bits in that call.
    if (type === "file" && (isShut || specialBits)) await pool.fchmod(fd, mode | specialBits);
  } finally {
    await pool.close(fd);
  }
}

/**
 * A symlink cannot be opened to set its project, so this creates a new one that inherits it, and swaps the two.
 * RENAME_EXCHANGE fails if another writer has removed `staged` to fence the operation (I3).
 */
async function remakeLink(staged: string, stat: Stat, id: number): Promise<void> {
  const target = await readLink(staged);
  if (!target) return;
  const [, control, incarnation] = /^(\/proc\/self\/fd\/\d+)\/(?:.*?([0-9A-Z]{26}))?/.exec(staged) ?? [];
  // The name starts with the replica's incarnation id, so that garbage collection removes it after a crash.
  const scratch = `${control}/fenced/${incarnation}.${randomUUID()}`;
  await stallDetector.watch(mkdir(scratch, 0o700));
  try {
    await assign(scratch, id, true);
    await makeSymlink(`${scratch}/link`, target, { ...stat, ...(await xattrsAt(staged)).extended });
    await assign(scratch, id, false);
    await callInPool(renameat2, AT_FDCWD, staged, AT_FDCWD, `${scratch}/link`, RENAME_EXCHANGE);
  } finally {
    await stallDetector.watch(rm(scratch, { recursive: true, force: true }));
  }
}
