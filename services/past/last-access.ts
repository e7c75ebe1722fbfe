import type { Manifest } from "../history/manifest/manifest.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import { isNoWider } from "../model/attributes/directory-access.js";
import { isWithin } from "../model/paths/path.js";
import type { SeenParent } from "./seen-parents.js";

/** What a revision of a directory has of its rights, and when that was recorded. */
export interface OwnAccess {
  readonly mode: number;
  readonly rights: DirectoryRights | undefined;
  readonly timeMs: number;
}

/**
 * Chooses the last known rights of a directory: those of its own revision, or those that a later change below it has
 * seen. A capture that came later still has found the revision right, unless it left the directory out. The narrower
 * mode is safe in both cases.
 */
export function lastAccessOf(
  { captures = [] }: Pick<Manifest, "captures">,
  directory: string,
  own: OwnAccess | undefined,
  seen: SeenParent | undefined,
): OwnAccess | undefined {
  if (!own || !seen || seen.timeMs <= own.timeMs) return own ?? seen;
  const isConfirmed = captures.some(
    ({ path, states }) => isWithin(directory, path) && states.at(-1)!.lastMs > seen.timeMs,
  );
  if (isConfirmed && isNoWider(own.mode, seen.mode)) return own;
  return { ...seen, rights: { ...seen.rights, xattrs: own.rights?.xattrs } };
}
