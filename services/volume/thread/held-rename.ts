/**
 * Replaces a live file so that hardly any save by rename is lost. A lookup takes no lock, so it still finds the old file
 * while another program's rename is under way, which can take milliseconds. The service's rename would wait for that
 * one, and then replace a save that no look has seen. So each look first waits for the directory's lock.
 */
import { inDirectory, openHeldSync, redirectSync, renameAtSync, waitForRenamesSync } from "../native.js";
import { releaseSync } from "./sync-calls.js";

/** Holds the entry at `at`, which the caller is about to replace. Undefined if there is none. */
export function holdSync(at: string, name = inDirectory(at)): number | undefined {
  waitForRenamesSync(name);
  return openHeldSync(name);
}

/** Renames `source` over the entry that `target` has now, and points the descriptor `held` at that entry. */
export function renameHeldSync(source: string, target: string, held: number): void {
  const [from, to] = [inDirectory(source), inDirectory(target)];
  const fd = holdSync(target, to);
  try {
    renameAtSync(from, to);
  } finally {
    if (fd !== undefined) redirectSync(fd, held);
    if (fd !== undefined) releaseSync(fd);
  }
}
