import { type DirectoryRights, withMode } from "./acl.js";
import { type Access, admitsNew, audienceOf, ENTER, READ } from "./audience.js";
import { sameDirectoryRights, widensMode } from "./file-metadata.js";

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

export const accessOf = ({ mode, rights: { owner, acl } }: DirectoryAccess): Access => ({ mode, owner, acl });

export const sameAccess = (one: DirectoryAccess, other: DirectoryAccess): boolean =>
  one.mode === other.mode && sameDirectoryRights(one.rights, other.rights);

/** The directory after chmod(2). */
export const withDirectoryMode = ({ rights }: DirectoryAccess, mode: number): DirectoryAccess => ({
  mode,
  rights: { ...rights, acl: withMode(rights.acl, mode) },
});

/** Whether `wanted` may let a user list or enter a directory who cannot do so under `live`. Root always can. */
export const admitsMore = (live: DirectoryAccess, wanted: DirectoryAccess): boolean =>
  [READ, ENTER].some((bits) => admitsNew(audienceOf(accessOf(wanted), bits), [audienceOf(accessOf(live), bits)], [0]));

/**
 * A job or transaction closes a directory first, and opens it last. These are its permissions in between: they admit
 * nobody whom `live` or `wanted` shuts out, and the owner has the rights of both.
 */
export function interimOf(live: DirectoryAccess, wanted: DirectoryAccess): DirectoryAccess {
  const own = (live.mode | wanted.mode) & 0o700;
  const candidates = [wanted, live, { ...live, mode: live.mode & wanted.mode }, { ...live, mode: 0 }];
  const found = candidates.find((each) => !admitsMore(live, each) && !admitsMore(wanted, each));
  // Otherwise the owner changes, which only root can do. Each owner may be one whom the other shuts out.
  const interim = found ?? { mode: 0, rights: { ...live.rights, owner: { ...live.rights.owner, uid: 0 } } };
  return withDirectoryMode(interim, interim.mode | own);
}

const octal = (mode: number): string => mode.toString(8).padStart(4, "0");

/** What the user is told if the directory was opened. Each message is `<path> <text>`. */
export function openedText(before: DirectoryAccess, after: DirectoryAccess): string | undefined {
  if (!admitsMore(before, after) && !widensMode(before.mode, after.mode)) return undefined;
  const modes = before.mode === after.mode ? "" : ` (mode ${octal(after.mode)}, not ${octal(before.mode)})`;
  return `is open to more users than before${modes}`;
}

export const narrowedText = (wanted: number, given: number): string =>
  `has the mode ${octal(given)}, not ${octal(wanted)}, since only a directory kept it private, and its directory is now more open. If others may read it, change its mode`;
