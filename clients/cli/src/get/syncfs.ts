/** Node has no syncfs(2), so this runs `sync -f` of coreutils or BusyBox. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { access, constants, open, statfs } from "node:fs/promises";
import { onDisk } from "../names.js";

/**
 * The statfs(2) type of FUSE. syncfs(2) is not used there, because the kernel does not forward it to ordinary FUSE
 * servers, such as GlusterFS or sshfs.
 */
const FUSE_SUPER_MAGIC = 0x65735546;

/** Flushes the file system of `directory`. Rejects with the reason that the program gives. */
export async function syncfs(directory: string): Promise<void> {
  // Pass the directory as a descriptor, because Node cannot pass a name that is not UTF-8 as an argument.
  const handle = await open(onDisk(directory), "r");
  try {
    const child = spawn("sync", ["-f", "/proc/self/fd/0"], { stdio: [handle.fd, "ignore", "pipe"] });
    let said = "";
    child.stderr?.on("data", (data: Buffer) => (said += data));
    const [code, signal] = await once(child, "close");
    if (code !== 0) throw new Error(said.trim().split(": ").at(-1) || `sync has ended with ${signal ?? code}`);
  } finally {
    await handle.close();
  }
}

/** Whether `syncfs` can flush `directory`. It tests `sync -f` on /proc, where the call has nothing to flush. */
export const canSyncfs = (directory: string): Promise<boolean> =>
  Promise.all([statfs(onDisk(directory)), access(onDisk(directory), constants.R_OK), syncfs("/proc")]).then(
    ([{ type }]) => type !== FUSE_SUPER_MAGIC,
    () => false,
  );
