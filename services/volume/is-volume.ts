import { opendir, stat } from "node:fs/promises";
import path from "node:path";
import { CONTROL } from "./root.js";
import { unless } from "./volume.js";

/**
 * Whether `directory` has `.safefile`, which opening it as a volume would make. Throws ENOENT when it is not there
 * itself.
 */
export async function hasControl(directory: string): Promise<boolean> {
  // Opening the directory makes an NFS client drop its stale negative entries.
  await (await unless(["EACCES"], opendir(directory)))?.close();
  return (await unless(["ENOENT"], stat(path.join(directory, CONTROL)))) !== undefined;
}
