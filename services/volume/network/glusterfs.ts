import type { FileCalls } from "../calls.js";
import { askForFile, askServer } from "../native.js";
import { fsync } from "../pool.js";
import { unless } from "../volume.js";
import { retriedIfRefused, staleIfDropped } from "./stale-names.js";

/**
 * Refreshes the cached size of the file at `path`, which is open for reading as `fd`. For a second after any stat or
 * listing, GlusterFS cuts reads off at the cached size, even with O_DIRECT. The reply to an fsync carries the current
 * attributes, and the kernel picks them up at the next statx.
 */
export async function askForSize(fd: number, path: string): Promise<void> {
  // Ignore EROFS and EINVAL. A volume that refuses fsync cannot be written by any replica, so the cached size is
  // current.
  await unless(["EROFS", "EINVAL"], fsync(fd)).catch(async (error: unknown) => {
    // The fsync may have failed because another host has deleted the file. Revalidate the cached name before throwing,
    // or a retry may open the same deleted file.
    await askForFile(path);
    throw retriedIfRefused(staleIfDropped(error));
  });
  await askServer(path);
}

/**
 * Calls for reading a store file, such as a pack, that another host may have just written. They refresh the size at
 * EOF, because a read that ends at a stale size would make the file appear damaged.
 */
export const withCurrentSize = (calls: FileCalls, path: string): FileCalls => ({
  ...calls,
  async fstat(fd) {
    await askForSize(fd, path);
    return await calls.fstat(fd);
  },
  async read(fd, into, position) {
    const bytesRead = await calls.read(fd, into, position).catch((error: unknown) => {
      throw retriedIfRefused(error);
    });
    if (bytesRead > 0) return bytesRead;
    await askForSize(fd, path);
    const { sizeBytes } = await calls.fstat(fd);
    if (sizeBytes <= position) return 0;
    const more = await calls.read(fd, into, position);
    // The file is longer, but the read returns nothing: the GlusterFS client has cached the old content of a small
    // file. That cache cannot be bypassed, so throw ESTALE rather than report a false end of file.
    if (more === 0) throw Object.assign(new Error(`this host still has only a part of ${path}`), { code: "ESTALE" });
    return more;
  },
});
