/** Reads the extended attributes and ACLs of files and directories. */

import { NO_ACL } from "../model/attributes/acl.js";
import { type LiveAttributes, NO_ATTRIBUTES } from "../model/attributes/file-metadata.js";
import { isSystemXattr, isTrivialNfs4Acl, NFS4_ACL } from "../model/attributes/xattrs.js";
import { listXattrs, listXattrsSync, readXattr, readXattrSync, type XattrHolder } from "./native.js";
import { USER, unless, unlessCode, XATTR_BYTES_MAX } from "./volume.js";

export const ACCESS_ACL_XATTR = "system.posix_acl_access";
export const DEFAULT_ACL_XATTR = "system.posix_acl_default";
/** The prefixes of all attribute names that a revision can store. */
export const XATTR_NAMESPACES = [USER, "system.", "security.", "trusted."];
/** The size limit for a file's system attributes. It fits a Windows ACL and an NFSv4 ACL of the largest size. */
const SYSTEM_BYTES_MAX = 3 * XATTR_BYTES_MAX;

/** Errors that mean "no attribute": the file system supports none, or the file or attribute was just removed. */
const ABSENT = ["ENOTSUP", "EOPNOTSUPP", "ENOENT", "ENODATA"];
/** The errors after which a system attribute is skipped, so that the file itself can still be read. */
const UNREADABLE = [...ABSENT, "EACCES", "EPERM", "EINVAL", "EOVERFLOW", "E2BIG"];

export interface FoundXattrs {
  readonly extended: LiveAttributes;
  readonly defaultAcl: Uint8Array;
}

export const NONE_FOUND: FoundXattrs = { extended: NO_ATTRIBUTES, defaultAcl: NO_ACL };

const isStored = (name: string): boolean =>
  name.startsWith(USER) || name === ACCESS_ACL_XATTR || name === DEFAULT_ACL_XATTR || isSystemXattr(name);

const ignoredFor = (name: string): string[] => (isSystemXattr(name) ? UNREADABLE : ABSENT);

/** Reads the attributes at `path`, without following a symlink. Throws ERANGE for too many bytes. */
export async function xattrsAt(path: string, withUser = true): Promise<FoundXattrs> {
  const found = new Collected();
  for (const name of (await unless(ABSENT, listXattrs(path))) ?? []) {
    if (!isStored(name) || (!withUser && name.startsWith(USER))) continue;
    const value = await unless(ignoredFor(name), readXattr(path, name));
    found.add(name, value && Buffer.from(value));
  }
  return found.all();
}

/** As `xattrsAt`, on this thread. */
export function xattrsOfSync(holder: XattrHolder): FoundXattrs {
  const names = unlessCode(ABSENT, () => listXattrsSync(holder));
  if (!names?.length) return NONE_FOUND;
  const found = new Collected();
  for (const name of names.filter(isStored))
    found.add(
      name,
      unlessCode(ignoredFor(name), () => readXattrSync(holder, name)),
    );
  return found.all();
}

/** Like `xattrsOfSync`, but returns undefined after any failure. */
export function tryXattrsOfSync(holder: XattrHolder): FoundXattrs | undefined {
  try {
    return xattrsOfSync(holder);
  } catch {
    return undefined;
  }
}

/** Whether new files get system attributes automatically, inferred from a directory that the service has made. */
export const assignsXattrsIn = async (directory: number): Promise<boolean> =>
  (await listXattrs(`/proc/self/fd/${directory}/`).catch(() => [])).some(isSystemXattr);

class Collected {
  private readonly user = { entries: [] as [string, Uint8Array][], leftBytes: XATTR_BYTES_MAX };
  private readonly system = { entries: [] as [string, Uint8Array][], leftBytes: SYSTEM_BYTES_MAX };
  private acl = NO_ACL;
  private defaultAcl = NO_ACL;

  add(name: string, value: Uint8Array | undefined): void {
    if (!value || (name === NFS4_ACL && isTrivialNfs4Acl(value))) return;
    if (name === ACCESS_ACL_XATTR) this.acl = value;
    else if (name === DEFAULT_ACL_XATTR) this.defaultAcl = value;
    else {
      const group = name.startsWith(USER) ? this.user : this.system;
      const key = group === this.user ? name.slice(USER.length) : name;
      group.entries.push([key, value]);
      group.leftBytes -= key.length + value.length;
      if (group.leftBytes < 0) throw Object.assign(new Error("too many extended attributes"), { code: "ERANGE" });
    }
  }

  all(): FoundXattrs {
    const xattrs = Object.fromEntries(this.user.entries);
    const systemXattrs = Object.fromEntries(this.system.entries);
    return { extended: { xattrs, acl: this.acl, systemXattrs }, defaultAcl: this.defaultAcl };
  }
}
