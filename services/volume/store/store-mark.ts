import { lstatSync } from "node:fs";
import path from "node:path";

/**
 * Identifies a volume's `.safefile` by inode and birth time. A client compares these with its own stat of a
 * `.safefile`, to learn whether a local directory is this volume. That needs no permission to read `.safefile`.
 */
export interface StoreMark {
  readonly inode: bigint;
  /** The birth time; undefined if the file system does not report it. */
  readonly createMs: number | undefined;
}

/** Call this once at startup and keep the result, so that later requests do not block on a hung volume. */
export function storeMarkOf(root: string): StoreMark | undefined {
  const found = lstatSync(path.join(root, ".safefile"), { bigint: true, throwIfNoEntry: false });
  if (!found) return undefined;
  // If the file system has no birth times, Node reports 0 or the ctime instead.
  const isBorn = found.birthtimeNs > 0n && found.birthtimeNs !== found.ctimeNs;
  return { inode: BigInt.asUintN(64, found.ino), createMs: isBorn ? Number(found.birthtimeMs) : undefined };
}
