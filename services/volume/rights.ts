/** Rights that `Stat` leaves out: the setgid bit, by which a directory hands on its group, and POSIX ACLs (acl(5)). */

import fs, { constants } from "node:fs";
import { promisify } from "node:util";
import { type DirectoryRights, hasEntries, NO_ACL, sameDirectoryRights, withMode } from "../model/acl.js";
import { sameBytes, sameXattrs } from "../model/content.js";
import { allOf } from "../model/each.js";
import { keepsSetgid } from "./capabilities.js";
import { trueMode } from "./lifted-mode.js";
import { readXattrs, removeXattr, setXattr } from "./native.js";
import { give, pool } from "./pool.js";
import { pulse } from "./pulse.js";
import { codeOf, USER, unless, XATTR_BYTES_MAX } from "./volume.js";
import { xattrsAt } from "./xattrs.js";

/** The beginning of both attribute names; "access" or "default" follows. */
export const ACL = "system.posix_acl_";
const S_ISGID = 0o2000;
const S_ISVTX = 0o1000;
/** Errors of file systems without ACLs, and of an ACL that is removed between the reads of its name and its value. */
const NONE = ["ENOTSUP", "EOPNOTSUPP", "ENODATA", "ENOENT"];

const statOf = promisify(fs.stat);

/** The ACLs of a file or directory, by kind. */
type Acls = readonly (readonly [kind: string, acl: Uint8Array])[];

const aclIn = (acls: Acls, kind: "access" | "default"): Uint8Array =>
  acls.find(([name]) => name === kind)?.[1] ?? NO_ACL;

/** The ACLs of what is at `path`; a symlink is not followed. */
async function readAcls(path: string): Promise<Acls> {
  try {
    return await readXattrs(path, ACL, XATTR_BYTES_MAX);
  } catch (error) {
    if (NONE.includes(codeOf(error) ?? "")) return [];
    throw error;
  }
}

export const readAcl = async (path: string): Promise<Uint8Array> => aclIn(await readAcls(path), "access");

export const toRights = ({ uid, gid, mode }: fs.Stats, acls: Acls, xattrs: Acls = []): DirectoryRights => ({
  owner: { uid, gid },
  setgid: (mode & S_ISGID) !== 0,
  // The ACL repeats the permission bits, which may have been lifted while it was read.
  acl: withMode(aclIn(acls, "access"), trueMode(mode)),
  defaultAcl: aclIn(acls, "default"),
  ...((trueMode(mode) & S_ISVTX) !== 0 && { sticky: true }),
  ...(xattrs.length > 0 && { xattrs: Object.fromEntries(xattrs) }),
});

/** Sets the ACL `kind` of an open file or directory; NO_ACL removes it. */
export const setAcl = (fd: number, kind: "access" | "default", acl: Uint8Array): Promise<void> =>
  setXattr(fd, `${ACL}${kind}`, acl);

/** The rights of the directory that `path` leads to. */
export async function readRights(path: string): Promise<DirectoryRights> {
  // With the slash all calls look at the same directory. Unlike "/.", it needs no right to enter that.
  const at = `${path}/`;
  // A directory that the service may write and not read still takes new files.
  const reading = unless(["EACCES", "ERANGE"], xattrsAt(at));
  const [stats, acls, xattrs] = await allOf([pulse.watch(statOf(at)), readAcls(at), reading]);
  return toRights(stats, acls, Object.entries(xattrs ?? {}));
}

/**
 * Gives the directory at `path`, a name that no other program knows, its permission bits and rights. Returns those that
 * it has then: if it cannot get the group, it gets no setgid bit either, or it would hand on the wrong group.
 */
export async function setRights(path: string, mode: number, rights: DirectoryRights): Promise<DirectoryRights> {
  // For the service alone, which has to open it, until all rights are set.
  await pool.chmod(path, 0o700);
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    // Before it gets its owner, because only the owner or root may set them.
    for (const [name, value] of Object.entries(rights.xattrs ?? {})) await setXattr(fd, USER + name, value);
    if (hasEntries(rights.acl)) await setAcl(fd, "access", rights.acl);
    if (hasEntries(rights.defaultAcl)) await setAcl(fd, "default", rights.defaultAcl);
    const setgid = (await give(fd, rights.owner)) && rights.setgid;
    await pool.fchmod(fd, mode | (rights.sticky ? S_ISVTX : 0) | (setgid ? S_ISGID : 0));
    return { ...rights, setgid, owner: (await pool.fstat(fd)).owner };
  } finally {
    await pool.close(fd);
  }
}

/** `Volume.giveRights`, for the directory that `held` has open for its path. */
export async function giveRights(held: number, mode: number, rights: DirectoryRights): Promise<void> {
  const path = `/proc/self/fd/${held}`;
  const special = (rights.sticky ? S_ISVTX : 0) | (rights.setgid ? S_ISGID : 0);
  const found = await pulse.watch(statOf(path));
  if (rights.setgid && found.gid === rights.owner.gid && !keepsSetgid(found))
    throw Object.assign(new Error("EPERM: a new mode would cost the directory its setgid bit"), { code: "EPERM" });
  // One call, so that a kill leaves nothing in between. Above all when a writer only tries, before its commit, whether it may.
  if (sameDirectoryRights(await readRights(path), rights)) return await pool.chmod(path, mode | special);
  const bits = trueMode(found.mode) & 0o7777;
  // A service that is not root has to open its own directory, and to write its extended attributes.
  if ((bits & 0o700) !== 0o700) await pool.chmod(path, bits | 0o700);
  const before = await readRights(path);
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    const [had, wanted] = [before.xattrs ?? {}, rights.xattrs ?? {}];
    if (!sameXattrs(had, wanted)) {
      for (const name of Object.keys(had)) if (!Object.hasOwn(wanted, name)) await removeXattr(fd, USER + name);
      for (const [name, value] of Object.entries(wanted)) await setXattr(fd, USER + name, value);
    }
    if (!sameBytes(before.acl, rights.acl)) await setAcl(fd, "access", rights.acl);
    if (!sameBytes(before.defaultAcl, rights.defaultAcl)) await setAcl(fd, "default", rights.defaultAcl);
    const isOwned = before.owner.uid === rights.owner.uid && before.owner.gid === rights.owner.gid;
    const isGiven = isOwned || (await give(fd, rights.owner));
    await pool.fchmod(fd, mode | (isGiven ? special : special & ~S_ISGID));
  } finally {
    await pool.close(fd);
  }
}

/** Stops a control directory from handing on its group and ACL: a staged file gets the rights of its live directory. */
export async function handNothingOn(path: string): Promise<void> {
  const { setgid, defaultAcl } = await readRights(path);
  if (setgid) await pool.chmod(`${path}/.`, 0o700);
  if (!hasEntries(defaultAcl)) return;
  const fd = await pool.open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await setAcl(fd, "default", NO_ACL);
  } finally {
    await pool.close(fd);
  }
}
