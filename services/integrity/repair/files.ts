/** File helpers that tolerate missing and unreadable files. */
import { readWhole } from "../../volume/network/stale-names.js";
import { unless, type Volume } from "../../volume/volume.js";
import { GONE_OR_STALE, isUnreadable } from "../verify/scope.js";

/** The names in a directory below `.safefile/`, sorted; none if it is missing. */
export const listed = async (volume: Volume, directory: string): Promise<string[]> =>
  ((await unless(GONE_OR_STALE, volume.list(volume.control(directory)))) ?? []).sort();

/**
 * Reads a whole file. Returns undefined if it is missing, and an empty buffer if it is unreadable, as on a bad sector.
 */
export async function readAll(volume: Volume, name: string): Promise<Buffer | undefined> {
  try {
    return await unless(GONE_OR_STALE, readWhole(volume, volume.control(name)));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return Buffer.alloc(0);
  }
}
