/** Which extended attributes a revision stores, and what some of them mean (docs/internals/attributes.md). */

/** Values by name. */
export type Xattrs = Readonly<Record<string, Uint8Array>>;

export const NO_XATTRS: Xattrs = Object.freeze({});
export const NFS4_ACL = "system.nfs4_acl";
export const SELINUX = "security.selinux";

/**
 * Internal attributes of file systems such as XFS, overlayfs, GlusterFS and Lustre. They describe one particular inode,
 * so they are not stored: restoring them onto another inode could corrupt it.
 */
const OF_FILE_SYSTEM = new RegExp(
  "^(security\\.evm$|trusted\\.(SGI_|(overlay|glusterfs|afr|ec|bit-rot|pgfid|gfid2path)\\.|" +
    "(gfid|lov|lma|lmv|dmv|link|fid|som|hsm|version|projid)$))",
);

/** Whether a revision stores this attribute as a *system attribute*: `security.*`, `trusted.*` or an NFSv4 ACL. */
export const isSystemXattr = (name: string): boolean =>
  /^(security\.|trusted\.|system\.nfs4_acl)/.test(name) && !OF_FILE_SYSTEM.test(name);

/** Attributes that grant rights to a program, as a setuid bit does, or that sign its bytes. */
export const isPrivilege = (name: string): boolean => /^security\.(capability|ima|SMACK64(EXEC|MMAP))$/.test(name);

/**
 * Whether the attribute is a security label. Where a module such as SELinux is active, every file has one. So a
 * revision without a label means "label unknown", and restoring it must leave the file's label in place.
 */
export const isLabel = (name: string): boolean => /^security\.(selinux|ima|SMACK64)$/.test(name);

/** A Windows or NFSv4 ACL. It may deny access that the mode appears to grant. */
export const isForeignAcl = (name: string): boolean => /^(security\.NTACL$|(system|security)\.nfs4_?acl)/.test(name);

export const hasAnyXattr = (xattrs: Xattrs | undefined): boolean =>
  xattrs !== undefined && xattrs !== NO_XATTRS && Object.keys(xattrs).length > 0;

export const xattrsWithout = (xattrs: Xattrs, drops: (name: string) => boolean): Xattrs =>
  hasAnyXattr(xattrs) ? Object.fromEntries(Object.entries(xattrs).filter(([name]) => !drops(name))) : xattrs;

export const xattrBytes = (xattrs: Xattrs = NO_XATTRS): number =>
  Object.entries(xattrs).reduce((sum, [name, value]) => sum + name.length + value.length, 0);

export const hasXattr = (xattrs: Xattrs, name: string, value: Uint8Array): boolean =>
  Object.hasOwn(xattrs, name) && Buffer.compare(xattrs[name]!, value) === 0;

export const sameXattrs = (left: Xattrs, right: Xattrs): boolean =>
  Object.keys(left).length === Object.keys(right).length &&
  Object.entries(left).every(([name, value]) => hasXattr(right, name, value));

/**
 * An SELinux context without its level. Comparisons ignore the level, because container runtimes change it for a whole
 * volume at each start.
 */
const contextOf = (label: Uint8Array): string => Buffer.from(label).toString().split(/[:\0]/, 3).join(":");

/** The part of an SELinux label that grants rights, such as "httpd_sys_content_t". Empty without a label. */
export const selinuxTypeOf = (label: Uint8Array | undefined): string => (label && contextOf(label).split(":")[2]) ?? "";

/** Whether `found` has this system attribute. */
export const hasSystemXattr = (found: Xattrs, name: string, value: Uint8Array): boolean =>
  name === SELINUX && found[name] ? contextOf(found[name]) === contextOf(value) : hasXattr(found, name, value);

/** Whether two sets of system attributes are equal. A security label that only one side has is ignored. */
export function sameSystemXattrs(left: Xattrs, right: Xattrs): boolean {
  const isIn = (some: Xattrs, all: Xattrs): boolean =>
    Object.entries(some).every(([name, value]) => (isLabel(name) && !all[name]) || hasSystemXattr(all, name, value));
  return left === right || (isIn(left, right) && isIn(right, left));
}

/**
 * ACE4_IDENTIFIER_GROUP, the only flag that a trivial NFSv4 ACL may have. The others control inheritance or auditing.
 */
const ACE_OF_GROUP = 0x40;
const ACE_DENIES = 1;
const ACE_HEADER_BYTES = 16;

/** Whether an NFSv4 ACL (RFC 7530, 6.2.1) only repeats the mode. A server shows such an ACL for every file. */
export function isTrivialNfs4Acl(acl: Uint8Array): boolean {
  const bytes = Buffer.from(acl);
  let at = 4;
  while (at + ACE_HEADER_BYTES <= bytes.length) {
    if (bytes.readUInt32BE(at) > ACE_DENIES || (bytes.readUInt32BE(at + 4) & ~ACE_OF_GROUP) !== 0) return false;
    const whoBytes = bytes.readUInt32BE(at + 12);
    at += ACE_HEADER_BYTES;
    if (!/^(OWNER|GROUP|EVERYONE)@$/.test(bytes.toString("latin1", at, at + whoBytes))) return false;
    at += 4 * Math.ceil(whoBytes / 4);
  }
  return at >= bytes.length;
}
