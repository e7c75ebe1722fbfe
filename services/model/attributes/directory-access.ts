import { sameBytes } from "../content.js";
import { commonRights, type DirectoryRights, grantsOf, hasEntries, withMode, withNarrowGroup } from "./acl.js";
import { sameDirectoryRights } from "./file-metadata.js";

/** All that decides who may use a directory. */
export interface DirectoryAccess {
  readonly mode: number;
  readonly rights: DirectoryRights;
}

/** The mode of a directory that comes back although the history lacks its rights. It may have been private. */
export const CLOSED_MODE = 0o700;

/** What the user is told of such a directory. The message is `<path> <UNKNOWN_RIGHTS>`. */
export const UNKNOWN_RIGHTS =
  "is closed to other users (mode 0700), since the history does not have its rights. Set them by hand";

/** Whether `mode` allows nothing that `other` denies. */
export const isNoWider = (mode: number, other: number): boolean => (mode & ~other) === 0;

/** Whether `wanted` differs from `live` only in that it takes rights from the group or from others. */
export const onlyCloses = (live: DirectoryAccess, wanted: DirectoryAccess): boolean =>
  wanted.mode !== live.mode &&
  isNoWider(wanted.mode, live.mode) &&
  isNoWider(live.mode & 0o700, wanted.mode) &&
  sameDirectoryRights({ ...live.rights, acl: withMode(live.rights.acl, wanted.mode) }, wanted.rights);

/** The bits that let the group and others list or enter a directory. */
export const SHOWING_BITS = 0o055;

const LIST_OR_ENTER = 0o5;

/**
 * Whether `wanted` may let a user list or enter a directory who cannot do so under `live`. The service does not know the
 * groups of users, so it assumes any.
 */
export function admitsMore(live: DirectoryAccess, wanted: DirectoryAccess): boolean {
  const now = grantsOf(live.mode, live.rights.acl, live.rights.owner.gid);
  const then = grantsOf(wanted.mode, wanted.rights.acl, wanted.rights.owner.gid);
  const least = [...now.groups.values()].reduce((all, bits) => all & bits, now.others);
  const most = [...then.groups.values()].reduce((all, bits) => all | bits, then.others);
  // The owner could change the mode, and so has all rights.
  now.users.set(live.rights.owner.uid, LIST_OR_ENTER);
  then.users.set(wanted.rights.owner.uid, LIST_OR_ENTER);
  const gains = (before: number, after: number) => (after & ~before & LIST_OR_ENTER) !== 0;
  const anyGains = (before: Map<number, number>, after: Map<number, number>, unnamed: number) =>
    [...before.keys(), ...after.keys()].some((id) => gains(before.get(id) ?? least, after.get(id) ?? unnamed));
  return (
    gains(now.others, then.others) ||
    anyGains(now.groups, then.groups, then.others) ||
    anyGains(now.users, then.users, most)
  );
}

type KnownAccess = Pick<DirectoryAccess, "mode"> & { readonly rights?: DirectoryRights | undefined };

/**
 * The mode of an existing directory that gets the entries of another. Only the rights of that source may have kept them
 * private. So if the group or others could list or enter it, but not the source, they keep only what both gave them.
 */
export function modeMerged(source: KnownAccess, existing: KnownAccess): number {
  const { mode, rights } = source;
  const common = commonRights(mode, rights?.acl);
  // With another group or ACL, someone whom the source shuts out may count as the group here, or as others.
  const group = hasOtherGroup(rights, existing.rights) ? common << 3 : mode & 0o070;
  const others = rights && hasSameUsers(rights, existing.rights) ? mode & 0o007 : common;
  const allowed = (mode & ~0o077) | group | others;
  const gained = existing.mode & ~allowed;
  const narrowed = (gained & 0o050 ? 0o070 : 0) | (gained & 0o005 ? 0o007 : 0);
  return existing.mode & (allowed | ~narrowed);
}

const hasSameUsers = (source: DirectoryRights, existing: DirectoryRights | undefined): boolean =>
  source.owner.gid === existing?.owner.gid && !hasOtherGroup(source, existing);

/** Whether the group bits of `existing` may admit users whom those of `source` do not. With an ACL they are its mask. */
function hasOtherGroup(source: DirectoryRights | undefined, existing: DirectoryRights | undefined): boolean {
  if (!source || !existing) return false;
  const has = (acl: Uint8Array) => sameBytes(withMode(acl, 0), withMode(existing.acl, 0));
  if (source.owner.gid === existing.owner.gid) return !has(source.acl);
  return !hasEntries(source.acl) || !has(withNarrowGroup(source.acl));
}

/** What the user is told of a directory that `modeMerged` would narrow. The message is `<path> <text>`. */
export const MORE_OPEN = "exists and is open to more users than its source";
export const NARROWED = `${MORE_OPEN}, so the job must close it`;
/** The caller has chosen that place, and a private source would otherwise close a shared directory. */
export const TARGET_STAYS_OPEN = `${MORE_OPEN}. It is the target, so it keeps its mode; run chmod(1) on it to close it`;
