/**
 * The answers to "is this file unchanged?" that a stat can give. Each compares more than the one before it, and says
 * what it proves. Any program can set an mtime, but none a ctime. No stat shows a write within the same tick of the
 * file system's clock, so a caller that needs proof for a young file compares its bytes.
 */
import type { Stat } from "./volume.js";

/** What a stat, a record or a listing says of a file. A field that is missing matches no file. */
type Known<Field extends keyof Stat> = { readonly [Name in Field]?: Stat[Name] | undefined } | undefined;

/** Proves nothing: the file, or a copy of it, probably has the same bytes. For a file whose inode is unknown or new. */
export const looksAlike = (
  known: Known<"mtimeNs" | "sizeBytes">,
  now: Pick<Stat, "mtimeNs" | "sizeBytes"> | undefined,
): boolean => now !== undefined && now.mtimeNs === known?.mtimeNs && now.sizeBytes === known.sizeBytes;

/** Tells which write has left the file, where the size is unknown or is compared apart. It proves no bytes. */
export const isSameWrite = (known: Known<"inode" | "mtimeNs">, now: Stat | undefined): boolean =>
  now !== undefined && now.inode === known?.inode && now.mtimeNs === known.mtimeNs;

/**
 * Proves the same bytes, unless a writer has put the mtime back. It ignores the ctime, for a caller that has none, or
 * that has itself renamed or linked the file.
 */
export const isUnwritten = (known: Known<"inode" | "mtimeNs" | "sizeBytes">, now: Stat | undefined): boolean =>
  isSameWrite(known, now) && now?.sizeBytes === known?.sizeBytes;

/** Proves the same bytes and attributes. */
export const isUnchanged = (
  known: Known<"inode" | "mtimeNs" | "sizeBytes" | "ctimeNs">,
  now: Stat | undefined,
): boolean => isUnwritten(known, now) && now?.ctimeNs === known?.ctimeNs;

/** Proves that the same file has become larger. Only its bytes can prove a pure append. */
export const hasGrown = (known: Known<"inode" | "sizeBytes">, now: Stat | undefined): boolean =>
  now !== undefined && now.inode === known?.inode && now.sizeBytes > (known.sizeBytes ?? Number.POSITIVE_INFINITY);

export const isUnchangedOrGrown = (before: Stat, now: Stat | undefined): boolean =>
  isUnchanged(before, now) || hasGrown(before, now);

/** A path's newest revision in the head tables. Its ctime is 0 if none is known, as after a write by the service. */
interface RecordedHead extends Pick<Stat, "inode" | "mtimeNs" | "ctimeNs" | "sizeBytes"> {
  readonly type: string;
  readonly timeMs: number;
}

const TYPES = { file: "file", directory: "directory", link: "symlink" } as const;

/** The entry type that a head records; undefined for a tombstone or no head. */
export const typeOfHead = (head: RecordedHead | undefined): (typeof TYPES)[keyof typeof TYPES] | undefined =>
  head && TYPES[head.type as keyof typeof TYPES];

/** A head has the size of a file only. */
const isWriteOf = (head: RecordedHead, now: Stat): boolean =>
  now.type === "file" ? isUnwritten(head, now) : isSameWrite(head, now);

/** Proves that an entry of any type is as its head records it. */
export const isProven = (head: RecordedHead | undefined, now: Stat | undefined): boolean =>
  head !== undefined &&
  head.ctimeNs !== 0n &&
  head.ctimeNs === now?.ctimeNs &&
  typeOfHead(head) === now.type &&
  isWriteOf(head, now);

// The service records no ctime for the files that it writes, so nothing proves them unchanged. Three guesses follow,
// which differ in the ctimes that they accept.

/** How far from the time of its revision the publication of a file sets its ctime. */
const PUBLISHED_MS_MAX = 1_000;

const ctimeAfterMs = (head: RecordedHead, now: Stat): number => Number(now.ctimeNs / 1_000_000n) - head.timeMs;

/** Any ctime. For an estimate of space, which must not count the files that were only renamed or linked. */
export const seemsOwnWrite = (head: RecordedHead | undefined, now: Stat | undefined): boolean =>
  head?.ctimeNs === 0n && now !== undefined && isWriteOf(head, now);

/** No ctime after the publication. For alarms, which look only for later damage. */
export const seemsUntouched = (head: RecordedHead, now: Stat): boolean =>
  seemsOwnWrite(head, now) && ctimeAfterMs(head, now) <= PUBLISHED_MS_MAX;

/** Only the ctime of the publication. For telling a caller that a file is unchanged without reading it. */
export const seemsAsPublished = (head: RecordedHead, now: Stat): boolean =>
  seemsUntouched(head, now) && ctimeAfterMs(head, now) >= -PUBLISHED_MS_MAX;
