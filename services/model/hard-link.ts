/** Ids that group the hard links of a file. They are comparable only within one listing or point in time. */
import type { Content } from "./content.js";

interface Live {
  readonly type: string;
  readonly links: number;
  readonly inode: bigint;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
}

/** The `hardLink` field of a live entry, for spreading into a `Content`. */
export const hardLinkOf = ({ type, links, inode }: Live): { hardLink: bigint } | undefined =>
  type === "file" && links > 1 ? { hardLink: inode } : undefined;

/**
 * The id of a file on disk; undefined if it has only one link. The id includes mtime and size. So if the file is
 * modified between the stat calls for two of its links, those links are treated as separate files.
 */
export const liveHardLinkId = (live: Live): string | undefined =>
  hardLinkOf(live) && `${live.inode}.${live.mtimeNs}.${live.sizeBytes}`;

export const inodeOfHardLink = (id: string): bigint => BigInt(id.slice(0, id.indexOf(".")));

/**
 * Like `liveHardLinkId`, for a stored revision. File systems reuse inode numbers, so the id also includes the mtime,
 * the mode and the digest.
 */
export function storedHardLinkId({ hardLink, sha256, mode }: Content, mtimeNs: bigint | undefined): string | undefined {
  if (hardLink === undefined) return undefined;
  return `${hardLink}.${mtimeNs}.${mode}.${Buffer.from(sha256).toString("base64url", 0, 18)}`;
}
