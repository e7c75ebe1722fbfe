import type { Content } from "../../model/content.js";

/** The most entries of one archive. A replica keeps a few hundred bytes of each in memory. */
export const TAR_ENTRIES_MAX = 1_000_000;

/** A file, link or directory of an archive. */
export interface TarEntry extends Pick<Content, "sizeBytes" | "mode" | "owner" | "xattrs"> {
  readonly path: string;
  readonly type: "file" | "directory" | "symlink";
  /** The target of a symbolic link, whose `sizeBytes` is 0. */
  readonly link?: Uint8Array | undefined;
  readonly mtimeNs: bigint;
  readonly sha256?: Uint8Array | undefined;
}
