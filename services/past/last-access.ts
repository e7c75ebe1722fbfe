import type { Manifests } from "../history/manifest/manifests.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import { isNoWider } from "../model/attributes/directory-access.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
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
export async function lastAccessOf(
  manifests: Manifests,
  directory: string,
  own: OwnAccess | undefined,
  seen: SeenParent | undefined,
): Promise<OwnAccess | undefined> {
  if (!own || !seen || seen.timeMs <= own.timeMs) return own ?? seen;
  const captures = await manifests.catalogOf(manifests.known.manifest).capturesAbove(directory).catch(ignoreDamage);
  // If the captures cannot be read, take the narrower mode, too.
  const isConfirmed = captures?.some(({ states }) => states.at(-1)!.lastMs > seen.timeMs) ?? true;
  if (isConfirmed && isNoWider(own.mode, seen.mode)) return own;
  return { ...seen, rights: { ...seen.rights, xattrs: own.rights?.xattrs } };
}
