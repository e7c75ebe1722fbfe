import { opendir, stat } from "node:fs/promises";
import path from "node:path";
import { CONTROL } from "./root.js";
import { unless } from "./volume.js";

/**
 * Whether `directory` contains `.safefile`. Unlike opening the volume, this does not create `.safefile`. Throws ENOENT
 * if `directory` does not exist.
 */
export async function hasControl(directory: string): Promise<boolean> {
  // An NFS client may have cached that `.safefile` does not exist. Opening the directory revalidates that cache before
  // the stat.
  await (await unless(["EACCES"], opendir(directory)))?.close();
  return (await unless(["ENOENT"], stat(path.join(directory, CONTROL)))) !== undefined;
}

/** Whether `directory` is usable and has no `.safefile`. Opening the volume reports an unusable one. */
export async function lacksControl(directory: string): Promise<boolean> {
  if (!(await unless(["ENOENT", "ENOTDIR", "EACCES"], stat(directory)))?.isDirectory()) return false;
  return (await unless(["EACCES"], hasControl(directory))) === false;
}
