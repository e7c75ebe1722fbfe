import { BackupVersionError } from "../../errors/index.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf } from "../../volume/volume.js";
import { fromPack, isPackDamage } from "../packs/failures.js";

/**
 * The result of `check`, or false if it meets stored bytes that are wrong, gone, or unreadable twice. One EIO may be a
 * passing fault of a file server. Any other error proves nothing, and is thrown.
 */
export async function readsBack(check: () => Promise<boolean>): Promise<boolean> {
  try {
    return await check().catch((error: unknown) => (isUnreadable(error) ? check() : Promise.reject(error)));
  } catch (error) {
    const isWrong = error instanceof ContentCorruptError || isDamage(error) || isPackDamage(error);
    const isGone = error instanceof BackupVersionError || codeOf(error) === "ENOENT";
    if (isWrong || isGone || isUnreadable(error)) return false;
    throw fromPack(error);
  }
}
