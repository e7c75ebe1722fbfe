/**
 * What the last entry at a path means for a new one. The past gives no owner, ACL or bit, except to the next file of a
 * rotated log. It only takes away, so that a delete and a write do not open a private path.
 */
import type { DirectoryRights } from "../../model/attributes/acl.js";
import { directoryMetadataOf, type FileMetadata, plainModeOf } from "../../model/attributes/file-metadata.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { contentAt } from "../../model/record.js";
import { type Head, type Heads, isDamage } from "../../storage/protocol/heads.js";

/** How far a path is followed back, past its deletions and symbolic links. What lies beyond counts as lost. */
const CHANGES_MAX = 8;

/** With neither `file` nor `directory`, its record is lost. */
export interface LastEntry {
  readonly file?: FileMetadata;
  /** Old records lack the rights. */
  readonly directory?: { readonly mode: number; readonly rights: DirectoryRights | undefined };
  /** When that was recorded. */
  readonly timeMs: number;
}

/** Finds the last entry at the path of a new directory. `hasBelow` says that a path below it has revisions. */
export type LastEntryAt = (path: FilePath, hasBelow?: boolean) => Promise<LastEntry | undefined>;

/** Whether the last entry at its path has a say in what the change creates. */
export const asksThePast = (
  { kind, mode, like, rights, obstacle, keepRights }: Omit<Intent, "path" | "source" | "precondition">,
  operation: Pick<Operation, "keepRights">,
): boolean =>
  (kind === "WRITE" || kind === "APPEND" || kind === "MAKE_DIRECTORY") &&
  !(like || rights) &&
  (mode === undefined || (obstacle !== undefined && (keepRights || operation.keepRights) === true));

/** `newest` is the change that took the entry away, or its last change if another program did that. */
export async function lastEntryOf(heads: Heads, newest: Promise<Head | undefined>): Promise<LastEntry | undefined> {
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
 * The bits that a new entry without a mode must lack: all of the group or of others if `last` shut them out, and those
 * to read and write if it only let them pass. An entry whose record is lost may have been private, and counts as that.
 */
export function closedBy(last: LastEntry | undefined): number {
  if (!last) return 0;
  const { file, directory } = last;
  const known = file ?? (directory?.rights && directoryMetadataOf(directory.mode, directory.rights));
  const mode = plainModeOf(known) ?? (file ?? directory)?.mode ?? 0;
  const lacking = (bits: number): number => (bits & (file ? 0o4 : 0o1) ? (bits & 0o4 ? 0 : 0o6) : 0o7);
  return (lacking(mode >> 3) << 3) | lacking(mode);
}

/** Tells the caller that `last` has taken these bits from an entry. The message is `<path> <text>`. */
export function closedText({ file, directory }: LastEntry, taken: number): string {
  const whom = [...(taken & 0o070 ? ["the group"] : []), ...(taken & 0o007 ? ["others"] : [])].join(" and ");
  const why = (file ?? directory) ? "as the last entry at its path was" : "since its last permissions are not known";
  return `is closed to ${whom}, ${why}. If they need it, change its mode`;
}
