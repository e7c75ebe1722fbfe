/** File helpers that tolerate missing and unreadable files. */
import { readWhole } from "../../volume/network/stale-names.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { unless, type Volume } from "../../volume/volume.js";

/** Nothing replaces files during a repair, so ESTALE is a failing mount, and proves no absence. */
export const MISSING = ["ENOENT", "ENOTDIR"];

/** The names in a directory below `.safefile/`, sorted; none if it is missing. */
export const listed = async (volume: Volume, directory: string): Promise<string[]> =>
  ((await unless(MISSING, volume.list(volume.control(directory)))) ?? []).sort();

/**
 * Reads a whole file. Returns undefined if it is missing, and an empty buffer if it cannot be opened.
 */
export async function readAll(volume: Volume, name: string): Promise<Buffer | undefined> {
  try {
    return await unless(MISSING, readWhole(volume, volume.control(name)));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return Buffer.alloc(0);
  }
}
