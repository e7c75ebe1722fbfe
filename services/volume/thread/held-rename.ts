/** Replaces a live file so that no save by rename is lost between the last look at its path and the rename. */
import fs from "node:fs";
import { OPEN_HELD, redirectSync } from "../native.js";
import { onDisk } from "../on-disk.js";
import { releaseSync, unlessCode } from "./sync-calls.js";

/** Holds the entry at `at`, which the caller is about to replace. Undefined if there is none. */
export function holdSync(at: string): number | undefined {
  return unlessCode(["ENOENT"], () => fs.openSync(onDisk(at), OPEN_HELD));
}

/** Points the descriptor `held` at the entry that `target` has now, and renames `source` over that entry. */
export function renameHeldSync(source: string, target: string, held: number): void {
  const fd = holdSync(target);
  try {
    if (fd !== undefined) redirectSync(fd, held);
    fs.renameSync(onDisk(source), onDisk(target));
  } finally {
    if (fd !== undefined) releaseSync(fd);
  }
}
