import { pool } from "../pool.js";
import { succeeded, type Volume } from "../volume.js";

/** The permission bits of group and others. They cover ACL entries too, because the group bits are the ACL's mask. */
const OF_OTHERS = 0o077;

/**
 * Resets a store directory to mode 0700. Returns undefined if it was already private. Otherwise it returns the old mode
 * and whether the chmod took effect, since some file systems silently ignore it.
 */
export async function closeMode(volume: Volume, controlPath: string) {
  const name = volume.control(controlPath);
  const modeOf = async (): Promise<number> => (await volume.stat(name))?.mode ?? 0;
  const mode = await modeOf();
  if ((mode & OF_OTHERS) === 0) return undefined;
  await succeeded(pool.chmod(name.at, 0o700), ["EPERM", "EACCES", "EROFS", "ENOTSUP"]);
  return { mode, isClosed: ((await modeOf()) & OF_OTHERS) === 0 };
}
