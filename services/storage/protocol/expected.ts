import { sameStatFields } from "../../model/attributes/file-metadata.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Disk } from "../../volume/disk.js";
import { isUnwritten } from "../../volume/unchanged.js";
import { isWritten, type Name, type Stat } from "../../volume/volume.js";

/**
 * What a change has found at a path, and has in the history. Batons keep out only other changes of the service, so the
 * live file is compared with this again right before the commit point, and when it is replaced or deleted (I4).
 */
export interface Expected<Found = Stat> {
  readonly path: FilePath;
  /** Undefined if the path had no file or link. */
  readonly stat: Found | undefined;
  /** The digest of a file that was stored so soon after a write that a further one may not show in its stat. */
  readonly sha256?: Uint8Array;
  /** The file stays, at this path or another one. Other programs may go on writing to it. */
  readonly keepsInode?: boolean;
  /** The change must not take the file from a writer that is "known", or even from one that is only "possible". */
  readonly yieldsTo?: "known" | "possible";
  /** The change commits whatever the path holds by then. Its publication keeps a content that the history lacks. */
  readonly isForced?: boolean;
}

/** Before Linux 6.13 the times of files advance only with the kernel's tick, which takes up to 10 ms. */
const TICK_MS = 20;

/** Whether a write at this moment could leave the file with the ctime that it has. */
export function isYoung({ ctimeNs }: Stat): boolean {
  const stepMs = TICK_MS + (ctimeNs % 1_000_000_000n === 0n ? 1_000 : 0);
  return Math.abs(Date.now() - Number(ctimeNs / 1_000_000n)) < stepMs;
}

/** Whether the live entry with the stat `now` is as expected. A new directory is left to the rename, which fails. */
export function isAsExpected({ stat, keepsInode }: Expected, now: Stat | undefined): boolean {
  if (!stat) return now === undefined || now.type === "directory";
  if (now?.inode !== stat.inode || !sameStatFields(stat, now)) return false;
  // Only the ctime shows a write that has put the old mtime back. But the change's own hard links alter it, too.
  return keepsInode || (isUnwritten(stat, now) && (now.ctimeNs === stat.ctimeNs || now.links > 1));
}

/** Whether the entry that a deletion has renamed away may be unlinked. */
export const isTakenAsExpected = ({ stat, keepsInode }: Expected, taken: Stat): boolean =>
  stat !== undefined && (keepsInode ? taken.inode === stat.inode : isUnwritten(stat, taken));

/** The part of the last check that asks for writers. It comes before the stat, which the rename must follow at once. */
export async function isInUse(disk: Disk, { yieldsTo }: Expected, live: Name): Promise<boolean> {
  const writers = await disk.writersOf(live);
  return yieldsTo === "possible" ? writers !== "none" : isWritten(writers);
}
