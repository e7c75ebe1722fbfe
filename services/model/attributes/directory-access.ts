import type { DirectoryRights } from "./acl.js";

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
