/** Reads and sets a directory's *rights*: its owner, setgid and sticky bits, ACLs (acl(5)) and extended attributes. */

import fs, { constants } from "node:fs";
import { allOf } from "../model/async/each.js";
import { type DirectoryRights, hasEntries, NO_ACL, withMode } from "../model/attributes/acl.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import { hasDirectoryRights, sameDirectoryRights, sameOwner } from "../model/attributes/file-metadata.js";
import { withoutGroup } from "../model/attributes/lost-group.js";
import { hasAnyXattr, hasXattr, isLabel, isSystemXattr } from "../model/attributes/xattrs.js";
import { keepsSetgid } from "./capabilities.js";
import { removeXattr, setXattr } from "./native.js";
import { onDisk } from "./on-disk.js";
import { trueMode } from "./overridden-mode.js";
import { pool, setOwner } from "./pool.js";
import { stallDetector } from "./stall-detector.js";
import { unless } from "./volume.js";
import { earlyWritesOf, lateWritesOf, modeAfter, NOT_ALLOWED, writeXattrs } from "./xattr-writes.js";
import { DEFAULT_ACL_XATTR, type FoundXattrs, xattrsAt } from "./xattrs.js";

const S_ISGID = 0o2000;
const S_ISVTX = 0o1000;

const statOf = (at: string) => fs.promises.stat(onDisk(at));

export const toRights = ({ uid, gid, mode }: fs.Stats, { extended, defaultAcl }: FoundXattrs): DirectoryRights => ({
  owner: { uid, gid },
  setgid: (mode & S_ISGID) !== 0,
  // The ACL includes the permission bits. If the directory is only temporarily writable (mode-overrides.ts), report the
  // ACL with the original bits.
  acl: withMode(extended.acl, trueMode(mode)),
  defaultAcl,
  systemXattrs: extended.systemXattrs,
  ...((trueMode(mode) & S_ISVTX) !== 0 && { sticky: true }),
  ...(hasAnyXattr(extended.xattrs) && { xattrs: extended.xattrs }),
});

export const toAccess = (stats: fs.Stats, found: FoundXattrs): DirectoryAccess => ({
  mode: trueMode(stats.mode) & 0o777,
  rights: toRights(stats, found),
});

export const readRights = async (path: string): Promise<DirectoryRights> => (await readAccess(path)).rights;

/** The mode and rights of the directory that `path` leads to. */
export async function readAccess(path: string): Promise<DirectoryAccess> {
  // The trailing slash makes all calls follow a /proc/self/fd link. Unlike "/.", it needs no search permission.
  const at = `${path}/`;
  // If the `user.` attributes cannot be read, read the rights without them. Reading them needs read permission, and a
  // write into a directory that lacks it must not fail here.
  const reading = unless(["EACCES", "ERANGE"], xattrsAt(at)).then((found) => found ?? xattrsAt(at, false));
  const [stats, found] = await allOf([stallDetector.watch(statOf(at)), reading]);
  return toAccess(stats, found);
}

/**
 * Sets the mode and rights of a directory that is still staged in `.safefile`, where no other program uses it. Returns
 * the rights actually set. If the group cannot be set, the setgid bit is dropped, or new entries would inherit the
 * wrong group.
 */
export async function setRights(path: string, mode: number, rights: DirectoryRights): Promise<DirectoryRights> {
  // Keep the directory private, and readable by the service, until all rights are set.
  await pool.chmod(path, 0o700);
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    // Set ACLs and extended attributes before the chown, because only the owner or root may set them.
    const refused = await writeXattrs(fd, earlyWritesOf(rights));
    const setgid = (await setOwner(fd, rights.owner)) && rights.setgid;
    const special = (rights.sticky ? S_ISVTX : 0) | (setgid ? S_ISGID : 0);
    await pool.fchmod(fd, modeAfter(mode, rights.acl, refused) | special);
    refused.push(...(await writeXattrs(fd, lateWritesOf(rights))));
    if (refused.length > 0) return await readRights(path);
    return { ...rights, setgid, owner: (await pool.fstat(fd)).owner };
  } finally {
    await pool.close(fd);
  }
}

/**
 * Changes the mode and rights of an existing directory in place (`Volume.giveRights`). `held` is an O_PATH descriptor
 * of the directory.
 */
export async function giveRights(held: number, mode: number, rights: DirectoryRights): Promise<void> {
  const path = `/proc/self/fd/${held}`;
  const special = (rights.sticky ? S_ISVTX : 0) | (rights.setgid ? S_ISGID : 0);
  const found = await stallDetector.watch(statOf(path));
  if (rights.setgid && found.gid === rights.owner.gid && !keepsSetgid(found))
    throw Object.assign(new Error("EPERM: a new mode would cost the directory its setgid bit"), { code: "EPERM" });
  const now = await readRights(path);
  const isModeKept = (trueMode(found.mode) & 0o777) === mode;
  // `late` has the attributes to set after the chmod, such as an NFSv4 ACL, which chmod(2) rewrites. Leave it empty if
  // only the mode is to change: setting the old ACL again would bring the old mode back.
  const late = isModeKept || !sameDirectoryRights(now, rights) ? lateWritesOf(rights) : [];
  // Use a single chmod if all other rights already match. The steps below are not atomic, so a crash could leave a mix.
  // That must not happen to a caller that reapplies the current rights just to test its permission.
  if (hasDirectoryRights(now, rights) && late.length === 0) return await pool.chmod(path, mode | special);
  const bits = trueMode(found.mode) & 0o7777;
  // Give the owner full access for now. Without root, that is needed to open the directory and set its attributes.
  if ((bits & 0o700) !== 0o700) await pool.chmod(path, bits | 0o700);
  const before = await readRights(path);
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    const { gid } = rights.owner;
    const hasGroup = before.owner.gid === gid || (await setOwner(fd, { uid: -1, gid }));
    const allowed = hasGroup ? { ...rights, mode } : withoutGroup({ ...rights, mode });
    const had = Object.fromEntries(earlyWritesOf(before));
    const wanted = earlyWritesOf({ ...allowed, systemXattrs: rights.systemXattrs ?? before.systemXattrs });
    const names = new Set(wanted.map(([name]) => name));
    for (const name of Object.keys(had))
      if (!names.has(name) && !isLabel(name))
        await unless(isSystemXattr(name) ? NOT_ALLOWED : ["ENODATA"], removeXattr(fd, name));
    const refused = await writeXattrs(
      fd,
      wanted.filter(([name, value]) => !hasXattr(had, name, value)),
    );
    const isGiven = sameOwner(before.owner, rights.owner) || (await setOwner(fd, rights.owner));
    await pool.fchmod(fd, modeAfter(allowed.mode, allowed.acl, refused) | (isGiven ? special : special & ~S_ISGID));
    await writeXattrs(fd, late);
  } finally {
    await pool.close(fd);
  }
}

/**
 * Clears the setgid bit and the default ACL of a directory in `.safefile`. A file that is staged there must get its
 * group and ACL from its final directory, and not inherit them from the staging directory.
 */
export async function handNothingOn(path: string): Promise<void> {
  const { setgid, defaultAcl } = await readRights(path);
  if (setgid) await pool.chmod(`${path}/.`, 0o700);
  if (!hasEntries(defaultAcl)) return;
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await setXattr(fd, DEFAULT_ACL_XATTR, NO_ACL);
  } finally {
    await pool.close(fd);
  }
}
