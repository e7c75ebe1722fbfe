import { chmod, lstat, rm } from "node:fs/promises";
import { connect } from "node:net";

/**
 * The mode of the server's Unix socket. Connecting needs write permission, so only the owner and the group can connect.
 * The directory's mode can restrict that further.
 */
const MODE = 0o660;

export const protectSocket = (file: string): Promise<void> => chmod(file, MODE);

/** Removes the file of a Unix socket that a killed server has left, and nothing else. */
export async function removeDeadSocket(file: string): Promise<void> {
  const found = await lstat(file).catch(() => undefined);
  if (found?.isSocket() && (await isDead(file))) await rm(file);
}

function isDead(file: string): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect(file, () => resolve(false));
  socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
  return promise.finally(() => socket.destroy());
}
