import { pool } from "./pool.js";
import { succeeded, type Volume } from "./volume.js";

/** The group's bits are also the mask of an ACL. */
const OF_OTHERS = 0o077;

/**
 * Gives a directory of the store mode 0700 again, which keeps other users from all below it. Returns the mode that it
 * had; undefined if it was closed. Some file systems accept a chmod and ignore it.
 */
export async function closeMode(volume: Volume, controlPath: string) {
  const name = volume.control(controlPath);
  const modeOf = async (): Promise<number> => (await volume.stat(name))?.mode ?? 0;
  const mode = await modeOf();
  if ((mode & OF_OTHERS) === 0) return undefined;
  await succeeded(pool.chmod(name.at, 0o700), ["EPERM", "EACCES", "EROFS", "ENOTSUP"]);
  return { mode, isClosed: ((await modeOf()) & OF_OTHERS) === 0 };
}
