/** Counts the attributes that are lost in a copy between this host and the volume (docs/internals/attributes.md). */
import { modeWithoutGroup } from "../paths/acl-text.js";

/** Numbers of entries. A field is missing if it is zero. */
export interface Uncopied {
  /** Entries with ACLs, extended attributes, special mode bits, or their own SELinux label. */
  readonly attributesNotCopied?: number;
  /** Entries with a non-default owner or group (see `hasChosenOwner`). */
  readonly ownersNotCopied?: number;
  /** Entries whose extended attributes no program on this host can read. */
  readonly attributesUnread?: number;
}

export const withoutZeros = (counts: Uncopied): Uncopied =>
  Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));

interface Owner {
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

/**
 * Whether an entry's owner or group seems to have been set on purpose, so that losing it deserves a warning. The
 * current user, root and the service's user are default owners. They are ignored, or nearly every copy would cause a
 * warning. A group matters only if the mode gives it more access than "other".
 */
export function hasChosenOwner({ uid = 0, gid = 0 }: Owner, mode: number, service?: Owner): boolean {
  if (![0, process.geteuid?.(), service?.uid].includes(uid)) return true;
  return mode !== modeWithoutGroup(mode) && ![0, process.getegid?.(), service?.gid].includes(gid);
}

const entries = (count: number): string => `${count} ${count === 1 ? "entry" : "entries"}`;

/** The warning texts for these counts. */
export function uncopiedNotes({ attributesNotCopied, ownersNotCopied, attributesUnread }: Uncopied): string[] {
  const notes: string[] = [];
  if (attributesNotCopied)
    notes.push(
      `the ACLs, labels, extended attributes or special bits of ${entries(attributesNotCopied)} are not copied; ` +
        "without its ACL, an entry may get a narrower mode",
    );
  if (ownersNotCopied)
    notes.push(`the owner and group of ${entries(ownersNotCopied)} are not copied; an archive can carry them`);
  if (attributesUnread)
    notes.push("local extended attributes are neither copied nor counted; install getfattr to count them");
  return notes;
}
