import { isRefusal } from "../../errors/index.js";
import { inHistory } from "../../volume/store/history-root.js";
import { codeOf, succeeded, type Volume } from "../../volume/volume.js";
import { TOP_DIRECTORIES } from "../protocol/names.js";

/**
 * The required directories that are missing below `.safefile/`, as after a copy by a tool that drops empty directories.
 */
export async function missingDirectories(volume: Volume): Promise<string[]> {
  const isThere = async (name: string): Promise<boolean> => (await volume.stat(volume.control(name))) !== undefined;
  const missing: string[] = [];
  for (const name of TOP_DIRECTORIES) if (!(await isThere(name))) missing.push(name);
  if ((await isThere("history")) && !(await isThere("history/packs"))) missing.push("history/packs");
  if (volume.roots && !(await isThere(inHistory(volume, "fenced")))) missing.push(inHistory(volume, "fenced"));
  return missing;
}

/** Makes directories below `.safefile/`, durably. */
export async function makeDirectories(volume: Volume, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await succeeded(volume.makeDirectory(volume.control(name)), ["EEXIST"]);
    await volume.syncDirectory(volume.control(`${name}/..`));
  }
}

/**
 * Recreates missing directories at startup, and returns their names. This cannot hide data loss: any file that matters
 * is referenced from other metadata, so its absence is still detected (I21).
 */
export async function remakeDirectories(volume: Volume): Promise<string[]> {
  const missing = await missingDirectories(volume);
  try {
    await makeDirectories(volume, missing);
    return missing;
  } catch (error) {
    // On a full or read-only volume, start without the directories. Only the calls that need them will fail.
    if (!isRefusal(codeOf(error))) throw error;
    return [];
  }
}
