/** A path that is made again gets the rights that it last had, so that a delete and a write do not open it. */
import type { DirectoryRights } from "../../model/attributes/acl.js";
import { type FileMetadata, withoutPrivileges } from "../../model/attributes/file-metadata.js";
import { NO_XATTRS } from "../../model/attributes/xattrs.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { contentAt } from "../../model/record.js";
import { type Head, type Heads, ignoreDamage } from "../../storage/protocol/heads.js";

export interface LastDirectory {
  readonly mode: number;
  /** Undefined in old records. */
  readonly rights: DirectoryRights | undefined;
  /** When that was recorded. */
  readonly timeMs: number;
}

/** Finds the mode and rights that the history last recorded for a directory. */
export type LastDirectoryOf = (path: FilePath) => Promise<LastDirectory | undefined>;

type Asked = Pick<Intent, "kind" | "mode" | "like" | "rights" | "movedFrom" | "isAdopted">;

/** Whether the request leaves the rights of what it creates to the service. */
export const takesLastRights = (
  { kind, mode, like, rights }: Asked,
  { keepRights, isRestore }: Pick<Operation, "keepRights" | "isRestore">,
): boolean =>
  (kind === "WRITE" || kind === "APPEND" || kind === "MAKE_DIRECTORY") &&
  (mode === undefined || keepRights === true) &&
  !(isRestore || like || rights);

/** Whether the change makes a copy, which must open its path no wider than that was (`copiedOver`). */
const isBoundCopy = (
  { kind, mode, like, movedFrom, isAdopted }: Asked,
  { isRestore }: Pick<Operation, "isRestore">,
): boolean => (kind === "COPY" ? mode === undefined : like !== undefined) && !(isRestore || movedFrom || isAdopted);

/** Whether the last rights of a path that is made again have a say in its new ones. */
export const needsLastRights = (intent: Asked, operation: Pick<Operation, "keepRights" | "isRestore">): boolean =>
  takesLastRights(intent, operation) || isBoundCopy(intent, operation);

/**
 * The mode, owner, ACL and label of the file that was last at a path. `head` is the change that took the file away, or
 * its last change if another program did that.
 */
export async function lastRightsOf(heads: Heads, { change }: Head): Promise<FileMetadata | undefined> {
  const last =
    change.content ??
    contentAt(change, change.revision - 1) ??
    (await heads.before(change).catch(ignoreDamage))?.change.content;
  if (!last || last.link) return undefined;
  const { mode, owner, acl, systemXattrs } = last;
  return withoutPrivileges({ mode, specialBits: 0, owner, acl, systemXattrs, xattrs: NO_XATTRS });
}
