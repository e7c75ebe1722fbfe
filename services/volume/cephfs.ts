import { readFileSync } from "node:fs";
import type { FileCalls } from "./calls.js";
import { networkFileCalls } from "./network-calls.js";
import { pool, setModeAndOwner, writeContent } from "./pool.js";

/** The file-system types of CephFS in proc_pid_mountinfo(5): the kernel client and the FUSE client. */
const TYPES = ["ceph", "fuse.ceph-fuse"];

/**
 * Whether an open directory is on CephFS. This reads mountinfo, because statfs(2) gives all FUSE file systems the same
 * type.
 */
export function isOnCephFs(directory: number): boolean {
  const mount = /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${directory}`, "utf8"))?.[1];
  const lines = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
  const [, type = ""] = / - (\S+)/.exec(lines.find((line) => line.startsWith(`${mount} `)) ?? "") ?? [];
  return TYPES.includes(type);
}

/**
 * The calls for CephFS. Its client sets the mtime of a write from this host's clock, so `fill` can skip futimens, which
 * is a fifth of the servers' cost of an overwrite. Other network file systems need that call: they may set the mtime
 * from each server's clock, or again at the close.
 */
export const cephCalls: FileCalls = {
  ...networkFileCalls,
  async fill(fd, filling) {
    const { bytes, mtimeNs, isNow } = filling;
    if (!isNow) return await networkFileCalls.fill(fd, filling);
    await writeContent(fd, bytes);
    const inspected = await pool.inspect(fd, bytes.length);
    const writtenMs = Number(inspected.stat.mtimeNs / 1_000_000n);
    // Keep the mtime that the write has set only if it is not before the requested one. The request may be ahead of
    // this host's clock if the previous change came from another replica, and a path's mtime must never go back.
    if (writtenMs >= Number(mtimeNs / 1_000_000n) && writtenMs <= Date.now())
      return await setModeAndOwner(fd, filling, inspected);
    await pool.futimens(fd, mtimeNs);
    return await setModeAndOwner(fd, filling, { ...inspected, stat: await pool.fstat(fd) });
  },
};
