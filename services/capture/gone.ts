import { PathNotFoundError } from "../errors/index.js";
import type { FilePath } from "../model/paths/path.js";
import { isDenied } from "../volume/denied.js";
import { OldNames } from "../volume/scan/old-names.js";
import { codeOf, NotPlainError, type Volume } from "../volume/volume.js";

/** Whether the tree's root no longer exists. False if access to it is denied. */
export async function isTreeGone(volume: Volume, tree: FilePath | ""): Promise<boolean> {
  try {
    return tree !== "" && (!(await volume.peek(tree)) || (await new OldNames(volume).has(tree)));
  } catch (error) {
    // ENOENT means that a parent is gone, too.
    if (error instanceof NotPlainError || codeOf(error) === "ENOENT") return true;
    if (isDenied(error)) return false;
    throw error;
  }
}

/**
 * Throws PATH_NOT_FOUND if the tree no longer exists. A snapshot of it would be empty, yet look like a valid backup.
 */
export async function refuseGone(volume: Volume, path: FilePath | ""): Promise<void> {
  if (!(await isTreeGone(volume, path))) return;
  throw new PathNotFoundError({ path }, "the tree is gone. Restore it from its history, or name its new path.");
}
