import type { FileCalls } from "./calls.js";
import { askForFile, askServer } from "./native.js";
import { fsync } from "./pool.js";
import { staleIfDropped } from "./stale-names.js";
import { unless } from "./volume.js";

/**
 * Refreshes the cached size of the file at `path`, which is open for reading as `fd`. For a second after any stat or
 * listing, GlusterFS cuts reads off at the cached size, even with O_DIRECT. The reply to an fsync carries the current
 * attributes, and the kernel picks them up at the next statx.
 */
export async function askForSize(fd: number, path: string): Promise<void> {
  // A volume that refuses fsync has no writer, so the cached size is right.
  await unless(["EROFS", "EINVAL"], fsync(fd)).catch(async (error: unknown) => {
    // Revalidate the name, or the next open may find the same deleted file.
    await askForFile(path);
    throw staleIfDropped(error);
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
    const bytesRead = await calls.read(fd, into, position);
    if (bytesRead > 0) return bytesRead;
    await askForSize(fd, path);
    const { sizeBytes } = await calls.fstat(fd);
    if (sizeBytes <= position) return 0;
    const more = await calls.read(fd, into, position);
    // The client also caches the whole content of a small file, and that cache cannot be bypassed.
    if (more === 0) throw Object.assign(new Error(`this host still has only a part of ${path}`), { code: "ESTALE" });
    return more;
  },
});
