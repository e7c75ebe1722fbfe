import type { Stat } from "../../volume/volume.js";
import type { HeadEntry } from "./packed.js";

const TYPES = { file: "file", directory: "directory", link: "symlink" } as const;

/** The entry type that a head records; undefined for a tombstone or no head. */
export const typeOfHead = (head: HeadEntry | undefined): (typeof TYPES)[keyof typeof TYPES] | undefined =>
  head && TYPES[head.type as keyof typeof TYPES];

/** Whether `stat` proves an entry unchanged since its head. It relies on the ctime, which programs cannot set. */
export const isProven = (head: HeadEntry | undefined, stat: Stat | undefined): boolean =>
  head !== undefined &&
  head.ctimeNs === stat?.ctimeNs &&
  head.ctimeNs !== 0n &&
  head.inode === stat.inode &&
  head.mtimeNs === stat.mtimeNs &&
  typeOfHead(head) === stat.type &&
  (stat.type !== "file" || head.sizeBytes === stat.sizeBytes);
