import type { FileMetadata } from "../../../model/attributes/file-metadata.js";
import { NO_XATTRS } from "../../../model/attributes/xattrs.js";
import { contentAt } from "../../../model/record.js";
import { type Head, type Heads, ignoreDamage } from "../../../storage/protocol/heads.js";

const OWNER_WRITES = 0o200;

/**
 * The mode, owner, ACL and label of the file that was last at a path, for the log that follows it. `head` is the change
 * that took the file away, or its last change if another program did that.
 */
export async function lastRightsOf(heads: Heads, head: Head): Promise<FileMetadata | undefined> {
  // The pipeline's copy of a head lacks the change from outside that its record has saved.
  const { change } = (await heads.headAt(head.change.path, head.record.operation).catch(ignoreDamage)) ?? head;
  const last = change.content ?? contentAt(change, change.revision - 1) ?? (await heads.before(change))?.change.content;
  if (!last || last.link) return undefined;
  const { mode, owner, acl, systemXattrs } = last;
  // A log that was made read-only for its rotation must not block the next line.
  return { mode: mode | OWNER_WRITES, specialBits: 0, owner, acl, systemXattrs, xattrs: NO_XATTRS };
}
