import type { FileCalls } from "./calls.js";
import { askForFile, askServer } from "./native.js";
import { fsync } from "./pool.js";
import { staleIfDropped } from "./stale-names.js";
import { unless } from "./volume.js";

/**
 * Has the client learn the size of the file at `path`, which is open for reading as `fd`. For a second after any look at
 * a file, a listing included, GlusterFS ends reads at the size that it had then, even direct ones. The reply to a flush
 * brings the attributes of the moment, and the kernel takes them at its next question.
 */
export async function askForSize(fd: number, path: string): Promise<void> {
  // A volume that refuses flushes has no writer either.
  await unless(["EROFS", "EINVAL"], fsync(fd)).catch(async (error: unknown) => {
    // Otherwise the next open may find the dropped file again.
    await askForFile(path);
    throw staleIfDropped(error);
  });
  await askServer(path);
}

/**
 * The calls for reading a file of the service that another host may have written a moment ago, such as a pack. Ended
 * early, it would pass for a damaged one.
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
    // The client keeps the whole content of a small file, too, and nothing gets past that.
    if (more === 0) throw Object.assign(new Error(`this host still has only a part of ${path}`), { code: "ESTALE" });
    return more;
  },
});
