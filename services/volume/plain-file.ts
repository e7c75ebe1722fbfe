import type { FileCalls } from "./calls.js";
import { release } from "./handle.js";
import { pastLease } from "./kernel-lease.js";
import { OPEN_PLAIN } from "./native.js";
import { retryOnEstale } from "./network/network-calls.js";
import { staleIfDropped } from "./network/stale-names.js";
import { codeOf, type Name, NotPlainError } from "./volume.js";

/**
 * Opens a plain file. Throws NotPlainError for anything else, without following a symlink or waiting for a FIFO (I12).
 */
export async function openPlainFd(calls: FileCalls, name: Name, access: number): Promise<number> {
  return await retryOnEstale(() => openOnce(calls, name, access))(name.at);
}

async function openOnce(calls: FileCalls, name: Name, access: number): Promise<number> {
  const fd = await pastLease(() => calls.open(name.at, access | OPEN_PLAIN)).catch((error: unknown) => {
    const code = codeOf(error);
    if (code === "ELOOP") throw new NotPlainError(name.at, "symlink");
    if (code === "EISDIR") throw new NotPlainError(name.at, "directory");
    if (code === "ENXIO") throw new NotPlainError(name.at, "special");
    throw error;
  });
  try {
    const { type } = await calls.fstat(fd);
    if (type === "file") return fd;
    throw new NotPlainError(name.at, type === "directory" ? "directory" : "special");
  } catch (error) {
    await release(calls, fd);
    throw staleIfDropped(error);
  }
}
