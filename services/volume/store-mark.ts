import { lstatSync } from "node:fs";
import path from "node:path";

/** Identifies a volume's `.safefile` by stat alone, so that a client without access to it can recognize it. */
export interface StoreMark {
  readonly inode: bigint;
  /** The birth time; undefined if the file system does not report it. */
  readonly createMs: number | undefined;
}

/** Read once at the start, so that the answer does not wait for a volume that hangs. */
export function storeMarkOf(root: string): StoreMark | undefined {
  const found = lstatSync(path.join(root, ".safefile"), { bigint: true, throwIfNoEntry: false });
  if (!found) return undefined;
  // Without a time of birth, Node gives none or the change time.
  const isBorn = found.birthtimeNs > 0n && found.birthtimeNs !== found.ctimeNs;
  return { inode: BigInt.asUintN(64, found.ino), createMs: isBorn ? Number(found.birthtimeMs) : undefined };
}
