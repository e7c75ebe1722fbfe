import fs from "node:fs";
import { trueMode } from "./overridden-mode.js";
import type { EntryType, Inspected, Stat } from "./volume.js";

/** A `Stat` as it travels between threads: an array, because property names take longer to copy than the values. */
export type PackedStat = readonly [
  type: EntryType,
  inode: bigint,
  device: bigint,
  sizeBytes: number,
  mode: number,
  uid: number,
  gid: number,
  links: number,
  mtimeNs: bigint,
  ctimeNs: bigint,
];

const TYPES: Readonly<Record<number, EntryType>> = {
  [fs.constants.S_IFREG]: "file",
  [fs.constants.S_IFDIR]: "directory",
  [fs.constants.S_IFLNK]: "symlink",
};

export const typeOfMode = (mode: number): EntryType => TYPES[mode & fs.constants.S_IFMT] ?? "other";

/** The fields of a `Stat` for special bits. The setgid bit of a directory is in `DirectoryRights` instead. */
export function specialBitsOf(type: EntryType, mode: number): Pick<Stat, "specialBits" | "isSticky"> | undefined {
  if (type === "directory") return mode & 0o1000 ? { isSticky: true } : undefined;
  return mode & 0o7000 && type === "file" ? { specialBits: mode & 0o7000 } : undefined;
}

export const toStat = ({ ino, dev, size, mode, uid, gid, nlink, mtimeNs, ctimeNs }: fs.BigIntStats): Stat => ({
  type: typeOfMode(Number(mode)),
  // Convert to unsigned: Node returns a signed number, and some network file systems set the highest bit.
  inode: BigInt.asUintN(64, ino),
  device: dev,
  sizeBytes: Number(size),
  mode: trueMode(Number(mode)) & 0o777,
  owner: { uid: Number(uid), gid: Number(gid) },
  links: Number(nlink),
  mtimeNs,
  ctimeNs,
  ...specialBitsOf(typeOfMode(Number(mode)), Number(mode)),
});

export function packStat(stat: Stat): PackedStat {
  const {
    type,
    inode,
    device,
    sizeBytes,
    mode,
    isSticky,
    specialBits = isSticky ? 0o1000 : 0,
    owner,
    links,
    mtimeNs,
    ctimeNs,
  } = stat;
  return [type, inode, device, sizeBytes, mode | specialBits, owner.uid, owner.gid, links, mtimeNs, ctimeNs];
}

export function unpackStat(packed: PackedStat): Stat {
  const [type, inode, device, sizeBytes, mode, uid, gid, links, mtimeNs, ctimeNs] = packed;
  const stat = { type, inode, device, sizeBytes, mode: mode & 0o777, owner: { uid, gid }, links, mtimeNs, ctimeNs };
  return mode > 0o777 ? { ...stat, ...specialBitsOf(type, mode) } : stat;
}

/** The digest is sent as a latin1 string, because cloning a buffer would cost more than the rest of the message. */
export type PackedInspected = readonly [stat: PackedStat, sha256: string];

export const packInspected = ({ stat, sha256 }: Inspected): PackedInspected => [
  packStat(stat),
  Buffer.from(sha256).toString("latin1"),
];

export const unpackInspected = ([stat, sha256]: PackedInspected): Inspected => ({
  stat: unpackStat(stat),
  sha256: Buffer.from(sha256, "latin1"),
});

export type PackedFound = readonly [directory: number, stat: PackedStat | undefined];

export const unpackFound = ([directory, stat]: PackedFound): StatInDirectory => ({
  directory,
  stat: stat && unpackStat(stat),
});

export interface StatInDirectory {
  readonly directory: number;
  /** Undefined when nothing is there. */
  readonly stat: Stat | undefined;
}
