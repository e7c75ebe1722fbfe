import { existsSync } from "node:fs";
import { readFile, realpath, statfs } from "node:fs/promises";
import path from "node:path";
import { type Mount, mountOf, parseMounts } from "../doctor/mount.js";
import { onDisk } from "../names.js";

/** By their numbers in statfs(2), from linux/magic.h. devtmpfs has one of the first two. */
const MEMORY_TYPES: ReadonlyMap<number, string> = new Map([
  [0x01021994, "tmpfs"],
  [0x858458f6, "ramfs"],
  [0x958458f6, "hugetlbfs"],
]);
/** The block devices of the drivers brd and zram, which can hold any file system. */
const RAM_DISK = /^\/dev\/z?ram\d/;
const MOUNTS = "/proc/self/mountinfo";

/** Names what keeps the files of `directory` only in memory, such as "tmpfs". The directory need not exist yet. */
export async function memoryUnder(directory: string, given?: readonly Mount[]): Promise<string | undefined> {
  let existing = path.resolve(directory);
  while (!existsSync(onDisk(existing))) existing = path.dirname(existing);
  const type = MEMORY_TYPES.get((await statfs(onDisk(existing))).type >>> 0);
  if (type) return type;
  const mounts = given ?? (existsSync(MOUNTS) ? parseMounts(await readFile(MOUNTS, "utf8")) : []);
  const mount = mountOf(await realpath(onDisk(existing)), mounts);
  if (mount && RAM_DISK.test(mount.source)) return mount.source;
  // An overlay writes to its upper directory. In a container, that path is the host's, and cannot be examined.
  const upper = mount?.options.find((option) => option.startsWith("upperdir="))?.slice("upperdir=".length);
  if (!upper || !existsSync(upper)) return undefined;
  const others = mounts.filter((each) => each !== mount);
  return await memoryUnder(upper, others);
}
