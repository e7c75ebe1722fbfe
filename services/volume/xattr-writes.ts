/**
 * Sets extended attributes and ACLs, and defines the order in which they must be set. The worker threads of the bulk
 * writer (`Filler`) use the same order.
 */

import { dirname } from "node:path";
import { hasEntries } from "../model/attributes/acl.js";
import { hasOnlyModeAndOwner, modeUnder, type PartialMetadata } from "../model/attributes/file-metadata.js";
import { isPrivilege, isSystemXattr, NFS4_ACL, NO_XATTRS } from "../model/attributes/xattrs.js";
import { setXattr, type XattrHolder } from "./native.js";
import { statfs } from "./pool.js";
import { type Attributes, codeOf, USER, XattrRefusedError } from "./volume.js";
import { ACCESS_ACL_XATTR, DEFAULT_ACL_XATTR } from "./xattrs.js";

/** The number of free blocks up to which ENOSPC from setxattr means a full volume, and not an oversized attribute. */
const BLOCKS_FREE_MIN = 16;
const NOT_HELD = ["E2BIG", "ERANGE", "ENOTSUP", "EOPNOTSUPP"];
/**
 * The errors for a system attribute that this process may not set. Most such attributes need a capability. EINVAL means
 * that this host does not know a label or an id in the value.
 */
export const NOT_ALLOWED = ["EPERM", "EACCES", "EINVAL"];

export type XattrWrite = readonly [name: string, value: Uint8Array];

/**
 * Whether an attribute must be set last. A write and chown(2) clear capabilities, and chmod(2) rewrites an NFSv4 ACL.
 */
const isLate = (name: string): boolean => isPrivilege(name) || name.startsWith(NFS4_ACL);

/**
 * The attributes to set before chown and chmod, in order. System attributes, such as security labels, come first, so
 * that `user.` attributes cannot use up the inode's limited space for them. The access ACL comes last, because it may
 * remove the owner's write permission, which setting `user.` attributes requires.
 */
export function earlyWritesOf(wanted: PartialMetadata & { readonly defaultAcl?: Uint8Array }): XattrWrite[] {
  const { xattrs = NO_XATTRS, systemXattrs = NO_XATTRS, acl, defaultAcl } = wanted;
  const writes: XattrWrite[] = Object.entries(systemXattrs).filter(([name]) => !isLate(name));
  for (const [name, value] of Object.entries(xattrs)) writes.push([USER + name, value]);
  if (defaultAcl && hasEntries(defaultAcl)) writes.push([DEFAULT_ACL_XATTR, defaultAcl]);
  if (acl && hasEntries(acl)) writes.push([ACCESS_ACL_XATTR, acl]);
  return writes;
}

/** What is set after the content, the owner and the mode. */
export const lateWritesOf = ({ systemXattrs = NO_XATTRS }: PartialMetadata): XattrWrite[] =>
  Object.entries(systemXattrs).filter(([name]) => isLate(name));

/** Drops unused fields before the attributes are sent to a `Filler` thread, since each field takes time to clone. */
export const stepAttributesOf = (all: Attributes): Attributes =>
  hasOnlyModeAndOwner(all) && !all.isGroupBound ? { mode: all.mode, mtimeNs: all.mtimeNs, owner: all.owner } : all;

/**
 * Sets the attributes, and returns the names of those that were refused. With `demandsXattrs`, a refused `user.`
 * attribute or POSIX ACL throws XattrRefusedError instead.
 */
export async function writeXattrs(
  holder: XattrHolder,
  writes: readonly XattrWrite[],
  demandsXattrs = false,
): Promise<string[]> {
  const refused: string[] = [];
  for (const [name, value] of writes)
    try {
      await setXattr(holder, name, value);
    } catch (error) {
      const code = codeOf(error) ?? "";
      const nearby = typeof holder === "number" ? `/proc/self/fd/${holder}` : dirname(holder);
      // ext4 reports ENOSPC for an attribute that is too large, so check whether the volume is really full.
      const hasSpace = code === "ENOSPC" && (await statfs(nearby)).bavail > BLOCKS_FREE_MIN;
      if (!hasSpace && !NOT_HELD.includes(code) && (name.startsWith(USER) || !NOT_ALLOWED.includes(code))) throw error;
      if (demandsXattrs && !isSystemXattr(name)) throw new XattrRefusedError(error);
      refused.push(name);
    }
  return refused;
}

/**
 * Returns the mode to set. If the access ACL was `refused`, the mode is reduced, because on its own it could grant
 * access that the ACL denies.
 */
export const modeAfter = (mode: number, acl: Uint8Array | undefined, refused: readonly string[]): number =>
  refused.includes(ACCESS_ACL_XATTR) ? modeUnder(mode, acl, undefined) : mode;
