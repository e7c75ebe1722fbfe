/**
 * The attributes of files and directories: what they are, when two sets are the same, and what a copy may keep.
 * docs/internals/attributes.md names the places that read, store and apply them.
 */

import { type DirectoryRights, hasEntries, NO_ACL, textOfAcl } from "./acl.js";
import { modeWithoutAcl } from "./acl-text.js";
import { modeOver } from "./umask.js";
import {
  hasAnyXattr,
  hasSystemXattr,
  hasXattr,
  isForeignAcl,
  isLabel,
  isPrivilege,
  NFS4_ACL,
  NO_XATTRS,
  SELINUX,
  sameSystemXattrs,
  sameXattrs,
  selinuxTypeOf,
  type Xattrs,
  xattrBytes,
  xattrsWithout,
} from "./xattrs.js";

/** The attributes that are read with getxattr(2), because stat(2) does not return them. */
export interface ExtendedAttributes {
  /** The extended attributes of the `user` namespace, without the prefix "user.". */
  readonly xattrs: Xattrs;
  /** The access ACL in the kernel's form (`acl.ts`); undefined in records of versions that did not store it. */
  readonly acl: Uint8Array | undefined;
  /**
   * The `security.` and `trusted.` attributes and NFSv4 ACLs, by their full names (`isSystemXattr`); undefined in
   * a record that does not say whether the file had any.
   */
  readonly systemXattrs: Xattrs | undefined;
}

/** The attributes as read from a file on disk. Unlike in an old record, no field is undefined. */
export type LiveAttributes = { readonly [Key in keyof ExtendedAttributes]: NonNullable<ExtendedAttributes[Key]> };

/** All attributes of a file except its times. No field is optional, so code that forgets one does not compile. */
export interface FileMetadata extends ExtendedAttributes {
  /** Permission bits, 0 to 0o777. */
  readonly mode: number;
  /** The setuid, setgid and sticky bits. */
  readonly specialBits: number;
  readonly owner: { readonly uid: number; readonly gid: number };
}

export type PartialMetadata = { readonly [Key in keyof FileMetadata]?: FileMetadata[Key] | undefined };

/** What stat(2) shows. */
type StatFields = Pick<FileMetadata, "mode" | "owner"> & Pick<PartialMetadata, "specialBits">;

export const NO_ATTRIBUTES: LiveAttributes = { xattrs: NO_XATTRS, acl: NO_ACL, systemXattrs: NO_XATTRS };

export const metadataOf = (
  { mode, specialBits = 0, owner }: StatFields,
  { xattrs, acl, systemXattrs }: ExtendedAttributes,
): FileMetadata => ({ mode, specialBits, owner, xattrs, acl, systemXattrs });

export const sameOwner = (left: PartialMetadata["owner"], right: PartialMetadata["owner"]): boolean =>
  left?.uid === right?.uid && left?.gid === right?.gid;

/** The part of `sameMetadata` that needs no call beyond stat(2). */
export const sameStatFields = (left: StatFields, right: StatFields): boolean =>
  left.mode === right.mode &&
  (left.specialBits ?? 0) === (right.specialBits ?? 0) &&
  sameOwner(left.owner, right.owner);

/** One comparison per field. An attribute that one side did not record matches any value. */
const SAME: { readonly [Key in keyof FileMetadata]: (left: FileMetadata, right: FileMetadata) => boolean } = {
  mode: (left, right) => left.mode === right.mode,
  specialBits: (left, right) => left.specialBits === right.specialBits,
  owner: (left, right) => sameOwner(left.owner, right.owner),
  xattrs: (left, right) => sameXattrs(left.xattrs, right.xattrs),
  acl: ({ acl: left }, { acl: right }) => !left || !right || Buffer.compare(left, right) === 0,
  systemXattrs: ({ systemXattrs: left }, { systemXattrs: right }) => !left || !right || sameSystemXattrs(left, right),
};
const FIELDS = Object.keys(SAME) as (keyof FileMetadata)[];

export const sameMetadata = (left: FileMetadata, right: FileMetadata, ignored?: keyof FileMetadata): boolean =>
  FIELDS.every((field) => field === ignored || SAME[field](left, right));

export const directoryMetadataOf = (mode: number, rights: DirectoryRights): FileMetadata =>
  metadataOf(
    { mode, owner: rights.owner, specialBits: (rights.setgid ? 0o2000 : 0) | (rights.sticky ? 0o1000 : 0) },
    { ...rights, xattrs: rights.xattrs ?? NO_XATTRS },
  );

export const sameDirectoryRights = (left: DirectoryRights, right: DirectoryRights): boolean =>
  sameMetadata(directoryMetadataOf(0, left), directoryMetadataOf(0, right)) &&
  Buffer.compare(left.defaultAcl, right.defaultAcl) === 0;

/**
 * Whether the recorded system attributes equal the live ones exactly. `sameMetadata` is more lenient: it ignores
 * unrecorded attributes and some differences in security labels.
 */
export const recordsAllOf = (recorded: PartialMetadata | undefined, live: PartialMetadata): boolean =>
  sameXattrs(recorded?.systemXattrs ?? NO_XATTRS, live.systemXattrs ?? NO_XATTRS);

/** The attributes of a file or a directory. Only a directory has a default ACL. */
type Extras = PartialMetadata & { readonly defaultAcl?: Uint8Array | undefined };

const isAcl = (acl: Uint8Array | undefined): acl is Uint8Array => acl !== undefined && hasEntries(acl);

export const hasExtendedAttributes = ({ xattrs, acl, systemXattrs, defaultAcl }: Extras): boolean =>
  isAcl(acl) || isAcl(defaultAcl) || hasAnyXattr(xattrs) || hasAnyXattr(systemXattrs);

export const hasOnlyModeAndOwner = (metadata: Extras): boolean =>
  !metadata.specialBits && !hasExtendedAttributes(metadata);

/** About how much the attributes take in a record. */
export const extendedBytesOf = ({ xattrs, acl, systemXattrs }: PartialMetadata = {}): number =>
  (acl?.length ?? 0) + xattrBytes(xattrs) + xattrBytes(systemXattrs);

/** Whether an attribute in `wanted` is missing from `found`. Permission bits and owner are not compared. */
export function lacksAttributes(found: Extras, wanted: Extras): boolean {
  const { xattrs = NO_XATTRS, systemXattrs = NO_XATTRS } = found;
  // For an NFSv4 ACL, check only that one is present. The NFS server rewrites the ACL at each chmod, so its bytes may
  // differ from those that were set.
  const isKept = ([name, value]: [string, Uint8Array]): boolean =>
    name === NFS4_ACL ? name in systemXattrs : hasSystemXattr(systemXattrs, name, value);
  return (
    ((wanted.specialBits ?? 0) & ~(found.specialBits ?? 0)) !== 0 ||
    (isAcl(wanted.acl) && !isAcl(found.acl)) ||
    (isAcl(wanted.defaultAcl) && !isAcl(found.defaultAcl)) ||
    !Object.entries(wanted.xattrs ?? NO_XATTRS).every(([name, value]) => hasXattr(xattrs, name, value)) ||
    !Object.entries(wanted.systemXattrs ?? NO_XATTRS).every(isKept)
  );
}

/** Whether a directory with the rights `found` needs no change to get `wanted`. */
export const hasDirectoryRights = (found: DirectoryRights, wanted: DirectoryRights): boolean =>
  sameDirectoryRights(found, wanted) && !lacksAttributes(found, wanted);

/** Without setuid, setgid and sticky bits, and without capabilities. */
export const withoutPrivileges = <Of extends PartialMetadata>(metadata: Of): Of => ({
  ...metadata,
  specialBits: 0,
  systemXattrs: metadata.systemXattrs && xattrsWithout(metadata.systemXattrs, isPrivilege),
});

export const isWhollyRecorded = ({ acl, systemXattrs }: ExtendedAttributes): boolean => !!acl && !!systemXattrs;

/**
 * Fills in the attributes that a stored record lacks, from `live`, the file now on disk.
 * Privileges such as file capabilities are not copied. They were granted to the program now on disk, and the recorded
 * revision may be a different program.
 */
export const completedBy = (recorded: FileMetadata, live: LiveAttributes | undefined): FileMetadata =>
  metadataOf(recorded, {
    xattrs: recorded.xattrs,
    acl: recorded.acl ?? live?.acl,
    systemXattrs: recorded.systemXattrs ?? xattrsWithout(live?.systemXattrs ?? NO_XATTRS, isPrivilege),
  });

/**
 * Drops setuid, setgid and capabilities from `wanted`, as far as they were meant for an owner other than the actual
 * `owner`. The owners differ if the replica lacks the right to chown. A setuid program would then run as the replica's
 * own user.
 */
export function allowedForOwner<Of extends PartialMetadata>(wanted: Of, owner: FileMetadata["owner"]): Of {
  const foreign = (wanted.owner?.uid === owner.uid ? 0 : 0o4000) | (wanted.owner?.gid === owner.gid ? 0 : 0o2000);
  return foreign ? { ...withoutPrivileges(wanted), specialBits: (wanted.specialBits ?? 0) & ~foreign } : wanted;
}

/**
 * Returns a safe mode for a file that should have the ACL `wanted`, and actually has the ACL `given`. If the ACL could
 * not be set, `mode` is narrowed, so that nobody gains access through the loss of the ACL.
 */
export const modeUnder = (mode: number, wanted: Uint8Array | undefined, given: Uint8Array | undefined): number =>
  isAcl(wanted) && !isAcl(given) ? modeWithoutAcl(mode, textOfAcl(wanted)) : mode;

/**
 * A safe mode for a copy that loses the file's ACLs and extended attributes (`FileInfo.plain_mode` in the API).
 * Undefined if the file has nothing beyond mode and owner. Security labels do not count, because a copy gets a new
 * label at its destination.
 */
export function plainModeOf(metadata: (Extras & { readonly mode: number }) | undefined): number | undefined {
  if (!metadata || hasOnlyModeAndOwner(metadata)) return undefined;
  const systemXattrs = xattrsWithout(metadata.systemXattrs ?? NO_XATTRS, isLabel);
  if (hasOnlyModeAndOwner({ ...metadata, systemXattrs })) return undefined;
  const { mode, acl } = metadata;
  return Object.keys(systemXattrs).some(isForeignAcl) ? mode & 0o700 : modeUnder(mode, acl, undefined);
}

/**
 * The attributes of a copy that replaces a file. As with cp(1), that file's owner, group and ACL stay. The group and
 * others get only what both files gave them. A Windows or NFSv4 ACL cannot be narrowed like that, so with one of those
 * the copy has the source's.
 */
export function copiedOver(source: FileMetadata, replaced: FileMetadata): FileMetadata {
  const { owner, acl } = replaced;
  if (Object.keys({ ...source.systemXattrs, ...replaced.systemXattrs }).some(isForeignAcl))
    return { ...source, mode: modeOver(source.mode, replaced.mode) };
  const hasSameUsers = source.owner.gid === owner.gid && SAME.acl(source, replaced);
  // Otherwise the group bits stand for different users, who may get only what the source gave to everybody.
  const plain = modeUnder(source.mode, source.acl, undefined);
  const granted = hasSameUsers ? source.mode : (plain & 0o700) | ((plain & (plain >> 3) & 0o7) * 0o11);
  return { ...source, owner, acl, mode: modeOver(granted, replaced.mode) };
}

/** The fields of a `FileInfo` that derive from extended attributes. Directory listings omit them. */
export function shownAttributesOf(metadata: Parameters<typeof plainModeOf>[0]) {
  const plainMode = plainModeOf(metadata);
  const selinuxType = selinuxTypeOf(metadata?.systemXattrs?.[SELINUX]);
  return {
    xattrs: metadata?.xattrs,
    ...(plainMode !== undefined && { plainMode }),
    ...(selinuxType && { selinuxType }),
  };
}

/** Each copy of a directory carries its sticky bit, so that does not count as an attribute to lose. */
export const shownRightsOf = (mode: number, rights: DirectoryRights | undefined) =>
  rights && {
    ...shownAttributesOf({ ...directoryMetadataOf(mode, { ...rights, sticky: false }), defaultAcl: rights.defaultAcl }),
    ...(rights.sticky && { isSticky: true as const }),
  };

/** Whether the group or others may read or write what they could not before. */
export const widensMode = (before: number | undefined, after: number): boolean =>
  before !== undefined && (after & ~before & 0o066) !== 0;
