/** A path that is made again gets the rights that it last had, so that a delete and a write do not open it. */
import type { DirectoryRights } from "../../model/attributes/acl.js";
import { CLOSED_MODE } from "../../model/attributes/directory-access.js";
import {
  directoryMetadataOf,
  type FileMetadata,
  metadataOf,
  NO_ATTRIBUTES,
  plainModeOf,
  withoutPrivileges,
} from "../../model/attributes/file-metadata.js";
import { NO_XATTRS } from "../../model/attributes/xattrs.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { contentAt } from "../../model/record.js";
import type { Warnings } from "../../model/warnings.js";
import { type Head, type Heads, isDamage } from "../../storage/protocol/heads.js";
import { volumeUser } from "../../volume/user.js";

/**
 * How far a path is followed back, past its deletions and symbolic links, which have no rights. What lies beyond counts
 * as lost.
 */
const CHANGES_MAX = 8;

interface Doubt {
  /** The history does not tell the last rights, so these are those of a private entry. */
  readonly isUnknown?: boolean;
}

export type LastFile = FileMetadata & Doubt;

export interface LastDirectory extends Doubt {
  readonly mode: number;
  /** Undefined in old and lost records, and if the path last had a file. */
  readonly rights: DirectoryRights | undefined;
  /** The owner and group of that file. */
  readonly owner?: FileMetadata["owner"] | undefined;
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

/** What was last at a path. With neither `file` nor `directory`, its record is lost. */
interface LastEntry {
  readonly file?: FileMetadata;
  readonly directory?: Pick<LastDirectory, "mode" | "rights">;
  readonly timeMs: number;
}

/** `newest` is the change that took the entry away, or its last change if another program did that. */
async function lastEntryOf(heads: Heads, newest: Promise<Head | undefined>): Promise<LastEntry | undefined> {
  try {
    let head = await newest;
    for (let count = 1; head; count++, head = await heads.before(head.change)) {
      const { change } = head;
      const { timeMs } = head.record;
      if (change.isLost || count > CHANGES_MAX) return { timeMs };
      if (change.kind === "MAKE_DIRECTORY" || change.directoryMode || change.directoryRights)
        return { directory: { mode: change.directoryMode, rights: change.directoryRights }, timeMs };
      const file = [change.content, contentAt(change, change.revision - 1)].find((each) => each && !each.link);
      if (file) return { file, timeMs };
    }
    return undefined;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return { timeMs: 0 };
  }
}

/**
 * What an entry of the other type takes over from `last`: the owner, the group, and whether that group may read and
 * write. An ACL does not carry over, since its rights mean other things there. Undefined if everybody could read
 * `last`. An entry whose record is lost may have been private, and counts as that.
 */
function privacyOf({ file, directory }: LastEntry): { owner?: FileMetadata["owner"]; groupBits: number } | undefined {
  const known = file ?? (directory?.rights && directoryMetadataOf(directory.mode, directory.rights));
  const mode = plainModeOf(known) ?? (file ?? directory)?.mode ?? 0;
  // It takes both `r` and `x` to read what a directory holds.
  const readers = mode & (file ? 0o044 : (mode & 0o011) << 2);
  if (readers === 0o044) return undefined;
  return known ? { owner: known.owner, groupBits: readers & 0o040 ? mode & 0o060 : 0 } : { groupBits: 0 };
}

/** The mode, owner, ACL and label that its history leaves to a file. `newest` is the head of its path. */
export async function lastRightsOf(heads: Heads, newest: Promise<Head | undefined>): Promise<LastFile | undefined> {
  const last = await lastEntryOf(heads, newest);
  if (last?.file) return withoutPrivileges(metadataOf(last.file, { ...last.file, xattrs: NO_XATTRS }));
  const kept = last && privacyOf(last);
  if (!kept) return undefined;
  const rights = { mode: 0o600 | kept.groupBits, owner: kept.owner ?? volumeUser() };
  return { ...metadataOf(rights, NO_ATTRIBUTES), isUnknown: !last.directory };
}

/** As `lastRightsOf`, for a directory. `older` finds one that the path had before a file that was open to all. */
export async function lastDirectoryIn(
  heads: Heads,
  newest: Promise<Head | undefined>,
  older: () => Promise<LastDirectory | undefined>,
): Promise<LastDirectory | undefined> {
  const last = await lastEntryOf(heads, newest);
  if (!last) return undefined;
  const { directory, timeMs } = last;
  if (directory) return { ...directory, timeMs };
  const kept = privacyOf(last);
  if (!kept) return await older();
  const mode = CLOSED_MODE | (kept.groupBits && kept.groupBits | 0o010);
  return { mode, rights: undefined, owner: kept.owner, timeMs, isUnknown: !last.file };
}

/** Tells the caller if `path` has got a private `mode` only because its `last` rights are not known. */
export function warnIfClosed(warnings: Warnings, path: string, last: Doubt | undefined, mode: number): void {
  if (last?.isUnknown && (mode & 0o077) === 0)
    warnings.add(`${path} is private, because its last rights are not known. If others need it, change its mode`);
}
