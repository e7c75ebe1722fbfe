import { readFileSync } from "node:fs";
import type { FileCalls } from "./calls.js";
import { networkFileCalls } from "./network-calls.js";
import { pool, setModeAndOwner, writeContent } from "./pool.js";

/** The kernel's client, and the one in user space, as proc_pid_mountinfo(5) names them. */
const TYPES = ["ceph", "fuse.ceph-fuse"];

/** Whether an open directory is on CephFS. statfs(2) gives all FUSE file systems the same type. */
export function isOnCephFs(directory: number): boolean {
  const mount = /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${directory}`, "utf8"))?.[1];
  const lines = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
  const [, type = ""] = / - (\S+)/.exec(lines.find((line) => line.startsWith(`${mount} `)) ?? "") ?? [];
  return TYPES.includes(type);
}

/**
 * The calls of CephFS. Its client dates a write by this host's clock, so a new file has the time of its change without
 * futimens, which costs the servers a fifth of an overwrite. Other network file systems may date a write by the clock of
 * each server that holds a copy, or once more when the file is closed.
 */
export const cephCalls: FileCalls = {
  ...networkFileCalls,
  async fill(fd, filling) {
    const { bytes, mtimeNs, isNow } = filling;
    if (!isNow) return await networkFileCalls.fill(fd, filling);
    await writeContent(fd, bytes);
    const inspected = await pool.inspect(fd, bytes.length);
    const writtenMs = Number(inspected.stat.mtimeNs / 1_000_000n);
    // The times of a path's files must grow, also after a change by a replica whose clock is ahead.
    if (writtenMs >= Number(mtimeNs / 1_000_000n) && writtenMs <= Date.now())
      return await setModeAndOwner(fd, filling, inspected);
    await pool.futimens(fd, mtimeNs);
    return await setModeAndOwner(fd, filling, { ...inspected, stat: await pool.fstat(fd) });
  },
};
