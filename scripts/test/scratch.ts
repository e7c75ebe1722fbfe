import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { freemem } from "node:os";
import path from "node:path";

const MEMORY = "/dev/shm";
/** What the installations of all packages take at once, twice over. */
const FREE_BYTES_MIN = 8 * 1024 ** 3;

/** Makes a directory that is removed when this process ends. As in /tmp, every user may add to it. */
export function scratchIn(parent: string): string {
  const directory = mkdtempSync(path.join(parent, "safefile-tests-"));
  chmodSync(directory, 0o1777);
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Returns undefined where the memory is small, or programs may not run from it, as in most containers. */
export function scratchInMemory(): string | undefined {
  try {
    const { bavail, bsize } = statfsSync(MEMORY);
    if (Math.min(bavail * bsize, freemem()) < FREE_BYTES_MIN) return undefined;
    const directory = scratchIn(MEMORY);
    const program = path.join(directory, "probe");
    writeFileSync(program, "#!/bin/sh\n");
    chmodSync(program, 0o700);
    execFileSync(program);
    return directory;
  } catch {
    return undefined;
  }
}

/** The mode and owner of a directory, in words. */
export function rightsOf(directory: string): string {
  const { mode, uid, gid } = statSync(directory);
  return `mode ${(mode & 0o7777).toString(8)} and owner ${uid}:${gid}`;
}
