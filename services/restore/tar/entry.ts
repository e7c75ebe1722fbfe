import type { Content } from "../../model/content.js";

/** The most entries of one archive. A replica keeps a few hundred bytes of each in memory. */
export const ENTRIES_MAX = 1_000_000;

/** A file or directory of an archive. */
export interface Entry extends Pick<Content, "sizeBytes" | "mode" | "owner" | "xattrs"> {
  readonly path: string;
  readonly type: "file" | "directory";
  readonly mtimeNs: bigint;
  readonly sha256?: Uint8Array | undefined;
}

/** The directories that hold `path`, deepest first. */
export function* directoriesOver<Path extends string>(path: Path): Generator<Path> {
  for (let at = path.lastIndexOf("/"); at > 0; at = path.lastIndexOf("/", at - 1)) yield path.slice(0, at) as Path;
}
