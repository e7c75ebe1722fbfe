import { readFileSync } from "node:fs";
import type { FileCalls } from "../calls.js";
import { pool, setModeAndOwner, writeContent } from "../pool.js";
import { networkFileCalls } from "./network-calls.js";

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
 * The file calls for CephFS. They differ from those of other network file systems only in `fill`, which writes a file's
 * content and attributes. It avoids futimens where possible, because that call causes a fifth of the Ceph servers' work
 * for an overwrite.
 *
 * The CephFS client stamps each write with this host's clock. So if the caller just wants the current time as the mtime
 * (`isNow`), the write has usually set a suitable one, and futimens is only the fallback. Other network file systems
 * always need futimens: they may take the mtime from a server's clock, or set it again when the file is closed.
 */
export const cephCalls: FileCalls = {
  ...networkFileCalls,
  async fill(fd, filling) {
    const { bytes, mtimeNs, isNow } = filling;
    if (!isNow) return await networkFileCalls.fill(fd, filling);
    await writeContent(fd, bytes);
    const inspected = await pool.inspect(fd, bytes.length);
    const writtenMs = Number(inspected.stat.mtimeNs / 1_000_000n);
    // Keep the mtime that the write has set only if it lies between the requested mtime and now. The caller requests a
    // time after the file's previous mtime, which may come from a replica whose clock is ahead. Keeping an earlier time
    // could make the path's mtime go backwards.
    if (writtenMs >= Number(mtimeNs / 1_000_000n) && writtenMs <= Date.now())
      return await setModeAndOwner(fd, filling, inspected);
    await pool.futimens(fd, mtimeNs);
    return await setModeAndOwner(fd, filling, { ...inspected, stat: await pool.fstat(fd) });
  },
};
