/**
 * Handles *foreign* entries: those that other programs leave below `.safefile/`, such as `.DS_Store`, `@eaDir` or a
 * ransom note. Listings omit them. If they are in the way, they are moved to `.safefile/found/`.
 */
import { ulid } from "ulid";
import { codeOf, type Name, succeeded, unless, type Volume } from "../volume.js";
import { MOVED_FOREIGN, ruleOf } from "./store-names.js";

/** How many characters of its old name a moved entry keeps. The new name has a prefix, and must fit in 255 bytes. */
const KEPT_CHARS_MAX = 50;
/** The search does not enter the directories in this one. Schedules keep up to 20,000 of them. */
const UNSEARCHED = "captures/jobs";

/** A listing of `directory` without its foreign names. */
export function ownAmong(directory: Name, names: string[] | undefined): string[] | undefined {
  const rule = names?.length ? ruleOf(directory.controlPath) : undefined;
  return rule?.isFiltered ? names?.filter((name) => rule.own.test(name)) : names;
}

/**
 * Lists a directory, including foreign names. `Volume.list` filters only if the name has a `controlPath`, so that field
 * is not passed.
 */
const listAll = async (volume: Volume, { at }: Name): Promise<string[]> =>
  (await unless(["ENOTDIR", "ESTALE"], volume.list({ at }))) ?? [];

/**
 * Removes `directory` by calling `remove`. If that fails because only foreign entries are left, it moves them to
 * `found/` and tries again. The directory must not stay, since the commit protocol would take it for an unfinished
 * operation.
 */
export async function pastForeign(volume: Volume, directory: Name, remove: () => Promise<void>): Promise<void> {
  try {
    await remove();
  } catch (error) {
    const rule = ["ENOTEMPTY", "EEXIST"].includes(codeOf(error) ?? "") ? ruleOf(directory.controlPath) : undefined;
    const names = rule?.isFiltered ? await listAll(volume, directory) : [];
    if (names.length === 0 || names.some((name) => rule?.own.test(name))) throw error;
    await succeeded(volume.makeDirectory(volume.control("found")), ["EEXIST"]);
    for (const name of names) {
      const kept = `found/${MOVED_FOREIGN}${ulid()}.${name.replace(/[^\w.@-]/g, "_").slice(0, KEPT_CHARS_MAX)}`;
      await succeeded(volume.rename(volume.control(`${directory.controlPath}/${name}`), volume.control(kept)), [
        "ENOENT",
      ]);
    }
    await remove();
  }
}

async function* foreignBelow(volume: Volume, controlPath: string, signal?: AbortSignal): AsyncGenerator<string> {
  signal?.throwIfAborted();
  const own = ruleOf(controlPath)?.own;
  // Ignore listing errors here. The code that uses the directory reports them.
  const names = await listAll(volume, volume.control(controlPath)).catch((): string[] => []);
  for (const name of names.sort()) {
    const below = controlPath === "." ? name : `${controlPath}/${name}`;
    if (!own?.test(name)) yield below;
    else if (ruleOf(below) && controlPath !== UNSEARCHED) yield* foreignBelow(volume, below, signal);
  }
}

/** Searches the store. Returns a sentence about its foreign entries; undefined if it has none. */
export async function describeForeign(volume: Volume, signal?: AbortSignal): Promise<string | undefined> {
  const { roots } = volume;
  const inTree = await describeIn(roots?.tree ?? volume, ".safefile", signal);
  return inTree ?? (roots && (await describeIn(roots.history, roots.historyPath, signal)));
}

async function describeIn(volume: Volume, shown: string, signal?: AbortSignal): Promise<string | undefined> {
  let first = "";
  let count = 0;
  for await (const controlPath of foreignBelow(volume, ".", signal)) if (++count === 1) first = controlPath;
  if (count === 0) return undefined;
  const what = `${JSON.stringify(first)}${count > 1 ? ` and ${count - 1} more` : ""}`;
  return (
    `Another program has put ${what} into ${shown}. Safefile passes over such entries. ` +
    `Keep that program out of ${shown}, and delete them once \`safefile verify\` reports no loss.`
  );
}
