import { hash } from "node:crypto";
import { lstat, readFile, readlink } from "node:fs/promises";
import path from "node:path";
import { onDisk, spelledNames } from "../../../services/volume/on-disk.js";
import { readXattrs } from "../../support/rights.js";

/** All that a rebuild promises of each live entry, by path. The times of directories are left out. */
export async function liveTreeOf(root: string, below = ""): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const name of (await spelledNames(path.join(root, below))).sort()) {
    const relative = path.join(below, name);
    if (relative === ".safefile") continue;
    const at = path.join(root, relative);
    const stats = await lstat(onDisk(at), { bigint: true });
    const all = [...(await readXattrs(at, "user.")), ...(await readXattrs(at, "system."))];
    const xattrs = all.map(([key, value]) => `${key}=${Buffer.from(value).toString("hex")}`);
    const rights = [stats.mode.toString(8), `${stats.uid}:${stats.gid}`, ...xattrs.sort()].join(" ");
    if (stats.isDirectory()) Object.assign(found, { [relative]: rights }, await liveTreeOf(root, relative));
    else {
      const content = stats.isFile()
        ? hash("sha256", await readFile(onDisk(at)))
        : (await readlink(onDisk(at), "buffer")).toString("hex");
      found[relative] = `${rights} ${stats.mtimeNs} ${content}`;
    }
  }
  return found;
}

export const onlyWhere = (tree: Record<string, string>, test: RegExp): Record<string, string> =>
  Object.fromEntries(Object.entries(tree).filter(([name]) => test.test(name)));
