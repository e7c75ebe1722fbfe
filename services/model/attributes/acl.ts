/**
 * POSIX ACLs in the kernel's binary form, as in the extended attributes `system.posix_acl_access` and
 * `system.posix_acl_default`: a version, then entries of tag, permissions and id, all little endian
 * (linux/posix_acl_xattr.h).
 *
 * The service creates each new file in a staging directory, and then renames it into place. A rename does not apply the
 * default ACL of the final directory, so these functions compute what the file would have inherited there.
 */
import { type ModeRequest, REPLICA_UMASK, shutOutBy } from "./umask.js";
import type { Xattrs } from "./xattrs.js";

const HEADER_BYTES = 4;
const ENTRY_BYTES = 8;
const USER_OBJ = 0x01;
const USER = 0x02;
const GROUP_OBJ = 0x04;
const GROUP = 0x08;
const MASK = 0x10;
const OTHER = 0x20;

/** An ACL without entries: only the permission bits count. Setting it makes the kernel remove the file's ACL. */
export const NO_ACL: Uint8Array = new Uint8Array([2, 0, 0, 0]);

/** Whether an ACL grants anything beyond the permission bits. */
export const hasEntries = (acl: Uint8Array): boolean => acl.length > NO_ACL.length;

/** The initial mode of a new entry. It is permissive, so that the default ACL or the umask alone decides. */
const ASKED = { file: 0o666, directory: 0o777 };

/**
 * Maps the ACL tags of owner and others to the position of their bits in the mode. The group bits belong to MASK or to
 * GROUP_OBJ, depending on the ACL, so the function `changed` handles them separately.
 */
const SHIFTS = new Map([
  [USER_OBJ, 6],
  [OTHER, 0],
]);

/**
 * Returns a copy of `acl` with new permissions in the entries for owner, group and others. For each of them, `change`
 * gets the old permissions and the position of the corresponding bits in a mode.
 */
function changed(acl: Uint8Array, change: (permissions: number, shift: number) => number): Uint8Array {
  const bytes = Buffer.from(acl);
  const at = entriesOf(bytes);
  // Where an ACL has a mask entry, the mode's group bits are the mask, not the group's own permissions.
  const group = at.some((each) => bytes.readUInt16LE(each) === MASK) ? MASK : GROUP_OBJ;
  for (const entry of at) {
    const tag = bytes.readUInt16LE(entry);
    const shift = tag === group ? 3 : SHIFTS.get(tag);
    if (shift !== undefined) bytes.writeUInt16LE(change(bytes.readUInt16LE(entry + 2), shift), entry + 2);
  }
  return new Uint8Array(bytes);
}

const entriesOf = (bytes: Buffer): number[] =>
  Array.from(
    { length: Math.floor((bytes.length - HEADER_BYTES) / ENTRY_BYTES) },
    (_, at) => HEADER_BYTES + at * ENTRY_BYTES,
  );

/** The access ACL after chmod(2) with `mode`. */
export const withMode = (acl: Uint8Array, mode: number): Uint8Array =>
  changed(acl, (_, shift) => (mode >> shift) & 0o7);

/** Returns `acl` with the owning group limited to the rights that "other" and every named group also have. */
export function withNarrowGroup(acl: Uint8Array): Uint8Array {
  const bytes = Buffer.from(acl);
  const tagged = (...tags: number[]) => entriesOf(bytes).filter((at) => tags.includes(bytes.readUInt16LE(at)));
  const common = tagged(GROUP_OBJ, GROUP, OTHER).reduce((bits, at) => bits & bytes.readUInt16LE(at + 2), 0o7);
  for (const at of tagged(GROUP_OBJ)) bytes.writeUInt16LE(common, at + 2);
  return new Uint8Array(bytes);
}

/** What a mode and its ACL give to all but the owner, as three bits each, by uid and gid. The mask is applied. */
export function grantsOf(mode: number, acl: Uint8Array, gid: number) {
  const mask = (mode >> 3) & 0o7;
  // Linux ignores an ACL whose mask is empty (`acl_permission_check` in fs/namei.c).
  const bytes = Buffer.from(mask === 0 ? NO_ACL : acl);
  const users = new Map<number, number>();
  const groups = new Map<number, number>(hasEntries(bytes) ? [] : [[gid, mask]]);
  for (const at of entriesOf(bytes)) {
    const tag = bytes.readUInt16LE(at);
    const id = tag === GROUP_OBJ ? gid : bytes.readUInt32LE(at + 4);
    const granted = tag === USER ? users : tag === GROUP_OBJ || tag === GROUP ? groups : undefined;
    granted?.set(id, (granted.get(id) ?? 0) | (bytes.readUInt16LE(at + 2) & mask));
  }
  return { users, groups, others: mode & 0o7 };
}

/** Permission bits and the access ACL that agrees with them. */
export interface Permissions {
  readonly mode: number;
  readonly acl: Uint8Array;
}

/**
 * The permissions that open(2) and mkdir(2) give a new entry in a directory with this default ACL: what both the ACL
 * and `mode` allow.
 */
function inherited(defaultAcl: Uint8Array, mode: number): Permissions {
  let allowed = 0;
  const acl = changed(defaultAcl, (permissions, shift) => {
    const both = permissions & (mode >> shift) & 0o7;
    allowed |= both << shift;
    return both;
  });
  const isPlain = acl.length === HEADER_BYTES + 3 * ENTRY_BYTES;
  return { mode: allowed, acl: isPlain ? NO_ACL : acl };
}

/** A directory's owner, special bits, ACLs and extended attributes. */
export interface DirectoryRights {
  readonly owner: { readonly uid: number; readonly gid: number };
  /** Whether new entries get the directory's group. */
  readonly setgid: boolean;
  readonly acl: Uint8Array;
  /** The ACL that new entries inherit. */
  readonly defaultAcl: Uint8Array;
  /** The sticky bit. */
  readonly sticky?: boolean | undefined;
  /** Extended attributes, as those of a file; undefined for none. */
  readonly xattrs?: Xattrs | undefined;
  /** The `security.` and `trusted.` attributes and NFSv4 ACLs; undefined if they were not recorded. */
  readonly systemXattrs: Xattrs | undefined;
}

/**
 * The permissions of a new entry in a directory, the same as if a program had created it there directly. A chosen mode
 * counts like a chmod(2) afterwards. A copy loses only the rights of users whom a umask shuts out, so that it has the
 * mode of its source under the usual umasks.
 */
export function permissionsIn(
  { defaultAcl }: Pick<DirectoryRights, "defaultAcl">,
  type: "file" | "directory",
  chosen: number | undefined,
  { copied, umask = 0, closed = 0 }: Omit<ModeRequest, "chosen"> = {},
): Permissions {
  const asked = copied ?? ASKED[type] & ~closed;
  const denied = copied === undefined ? umask | REPLICA_UMASK : shutOutBy(umask | REPLICA_UMASK);
  const made = hasEntries(defaultAcl) ? inherited(defaultAcl, asked) : { mode: asked & ~denied, acl: NO_ACL };
  return chosen === undefined ? made : { mode: chosen, acl: withMode(made.acl, chosen) };
}

/** Entry types, indexed by the bit position of their tag. A name that ends in a colon is followed by the id. */
const TAG_NAMES = ["user", "user:", "group", "group:", "mask", "other"];

/** The ACL as `getfacl --numeric` prints it. */
export function textOfAcl(acl: Uint8Array): string {
  const bytes = Buffer.from(acl);
  const lines = entriesOf(bytes).map((at) => {
    const name = TAG_NAMES[Math.log2(bytes.readUInt16LE(at))] ?? "";
    const letters = [..."rwx"].map((letter, bit) => (bytes.readUInt16LE(at + 2) & (4 >> bit) ? letter : "-"));
    return `${name}${name.endsWith(":") ? bytes.readUInt32LE(at + 4) : ":"}:${letters.join("")}\n`;
  });
  return lines.join("");
}
