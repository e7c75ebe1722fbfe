import { isRefusal } from "../../errors/index.js";
import { formatAllows } from "../../old-formats/capabilities.js";
import { inHistory } from "../../volume/store/history-root.js";
import { codeOf, succeeded, type Volume } from "../../volume/volume.js";
import { type Format, FormatDamagedError, UPGRADED } from "../protocol/format.js";
import { TOP_DIRECTORIES } from "../protocol/names.js";

/**
 * The required directories that are missing below `.safefile/`, as after a copy by a tool that drops empty directories.
 */
export async function missingDirectories(volume: Volume, format: Format): Promise<string[]> {
  // Format upgrades replace these two directories by successors with other names. Older versions fail without the old
  // names, which keeps them from using an upgraded volume. So on such a volume (`isDue`), report the successor as
  // missing instead of the old name.
  const successors: Readonly<Record<string, readonly [name: string, isDue: boolean]>> = {
    generations: ["starts", format.features.includes(UPGRADED)],
    incarnations: ["members", formatAllows(format, "members")],
  };
  const isThere = async (name: string): Promise<boolean> => (await volume.stat(volume.control(name))) !== undefined;
  const missing: string[] = [];
  for (const name of TOP_DIRECTORIES) {
    const [successor, isDue] = successors[name] ?? [];
    // Check the old name first. In the other order, an upgrade that moves the directory between the two checks would
    // make both names seem missing.
    if ((await isThere(name)) || (successor && (await isThere(successor)))) continue;
    missing.push(successor && isDue ? successor : name);
  }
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
export async function remakeDirectories(volume: Volume, format: Format): Promise<string[]> {
  const missing = await missingDirectories(volume, format);
  if (!formatAllows(format, "lostBatons") && missing.includes("batons"))
    throw new FormatDamagedError(".safefile/batons is missing");
  try {
    await makeDirectories(volume, missing);
    return missing;
  } catch (error) {
    // On a full or read-only volume, start without the directories. Only the calls that need them will fail.
    if (!isRefusal(codeOf(error))) throw error;
    return [];
  }
}
