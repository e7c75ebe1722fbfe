import { readFile } from "node:fs/promises";
import { statfs } from "./pool.js";
import type { Volume } from "./volume.js";

export interface FileSystem {
  /** As the kernel names it, such as "ext4" or "nfs4"; empty when it does not tell. */
  readonly type: string;
  readonly isReadOnly: boolean;
  readonly sizeBytes: number;
  /** The free space that is available to an unprivileged process. */
  readonly freeBytes: number;
  /** The file system of the history root, if the volume has one. */
  readonly history?: FileSystem;
}

/** Describes the file system of a `PosixVolume`. Its paths begin with `/proc/self/fd/N`, which identifies the mount. */
export async function fileSystemOf(volume: Volume): Promise<FileSystem> {
  if (volume.roots) {
    const tree = await fileSystemOf(volume.roots.tree);
    const history = await fileSystemOf(volume.roots.history);
    return { ...tree, isReadOnly: tree.isReadOnly || history.isReadOnly, history };
  }
  const { at } = volume.control("");
  const { bsize, blocks, bavail } = await statfs(at);
  const descriptor = await readFile(at.replace("/fd/", "/fdinfo/").slice(0, -1), "utf8");
  const mountId = /^mnt_id:\s*(\d+)$/m.exec(descriptor)?.[1];
  const mounts = (await readFile("/proc/self/mountinfo", "utf8")).split("\n");
  const [mount = "", superblock = ""] = mounts.find((line) => line.startsWith(`${mountId} `))?.split(" - ") ?? [];
  const [type = "", , options] = superblock.split(" ");
  const isReadOnly = `${mount.split(" ")[5]},${options}`.split(",").includes("ro");
  return { type, isReadOnly, sizeBytes: bsize * blocks, freeBytes: bsize * bavail };
}
