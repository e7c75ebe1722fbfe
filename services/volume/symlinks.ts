/** The calls on symbolic links. None of them follows one (I12). */
import fs from "node:fs";
import { promisify } from "node:util";
import { sameBytes } from "../model/content.js";
import { networkFileCalls, retryOnEstale } from "./network/network-calls.js";
import { atPath, onDisk } from "./on-disk.js";
import { ABSENT_CODES, NOT_GIVEN } from "./pool.js";
import { tracked } from "./stall-detector.js";
import { setTimeAt } from "./times.js";
import { codeOf, type NewLink, type Stat, succeeded, unless } from "./volume.js";
import { writeXattrs } from "./xattr-writes.js";

const symlink = promisify(fs.symlink);
const readlink = promisify(fs.readlink);
const read = retryOnEstale(tracked((path: string) => readlink(onDisk(path), { encoding: "buffer" })));
const lchown = tracked(atPath(promisify(fs.lchown)));
const make = tracked((target: Uint8Array, path: string) => symlink(Buffer.from(target), onDisk(path)));

/** Returns a link's target. Undefined if the path is missing or is not a symlink (EINVAL). */
export const readLink = (path: string): Promise<Uint8Array | undefined> =>
  unless([...ABSENT_CODES, "EINVAL"], read(path));

/** Creates a symlink with the given attributes, and returns its stat (`Volume.makeLink`). */
export async function makeSymlink(
  path: string,
  target: Uint8Array,
  { owner, mtimeNs, systemXattrs = {} }: NewLink,
): Promise<Stat> {
  await make(target, path).catch(async (error: unknown) => {
    // An NFS client retransmits a call whose reply was lost, and then gets EEXIST. So an identical link means success.
    const found = codeOf(error) === "EEXIST" && (await readLink(path));
    if (!found || !sameBytes(found, target)) throw error;
  });
  // Only root may change the owner. Other users may still set one of their own groups.
  if (owner && !(await succeeded(lchown(path, owner.uid, owner.gid), NOT_GIVEN)))
    await succeeded(lchown(path, -1, owner.gid), NOT_GIVEN);
  await writeXattrs(path, Object.entries(systemXattrs));
  await setTimeAt(path, mtimeNs);
  return await networkFileCalls.lstat(path);
}
