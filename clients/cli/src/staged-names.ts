import { createHash, randomBytes } from "node:crypto";
import { lstatSync, opendirSync, readlinkSync, unlinkSync } from "node:fs";
import { hostname } from "node:os";
import path from "node:path";
import { onDisk } from "./names.js";

/**
 * Matches the name of a temporary file of a download. The name holds a hash of the writer's host and the writer's pid,
 * so that a later command can tell whether the writer has died.
 */
const STAGED = /^\.safefile-([0-9a-f]{12})-(\d+)-[0-9a-f]{13,}\.part$/;
/**
 * A temporary file that has not changed for this long counts as abandoned. This covers writers on another host or in
 * another container, whose pid cannot be checked.
 */
const UNCHANGED_MS_MAX = 24 * 3_600_000;

const HOST = createHash("sha256").update(`${hostname()} ${pidNamespace()}`).digest("hex").slice(0, 12);
const PREFIX = `.safefile-${HOST}-${process.pid}-${randomBytes(6).toString("hex")}`;
let stagedCount = 0;

/**
 * Returns a new temporary path in the directory of `file`. It does not include the base name of `file`, because that
 * name may already have the maximum length.
 */
export const stagedBeside = (file: string): string => `${path.dirname(file)}${path.sep}${PREFIX}${++stagedCount}.part`;

/**
 * Removes the temporary files that killed commands have left in a directory. Files that cannot be removed are skipped.
 * Examines only the first `entriesMax` entries.
 */
export function removeAbandoned(directory: string, entriesMax = Number.POSITIVE_INFINITY): void {
  for (const name of namesIn(directory, entriesMax)) {
    const [, host, pid] = STAGED.exec(name) ?? [];
    if (!host) continue;
    const file = onDisk(`${directory}${path.sep}${name}`);
    try {
      if ((host === HOST && hasEnded(Number(pid))) || Date.now() - lstatSync(file).ctimeMs > UNCHANGED_MS_MAX)
        unlinkSync(file);
    } catch {
      // Ignore the error: the file has been removed already, or belongs to another user.
    }
  }
}

function namesIn(directory: string, entriesMax: number): string[] {
  try {
    const listing = opendirSync(onDisk(directory));
    try {
      const names: string[] = [];
      for (let entry = listing.readSync(); entry && names.length < entriesMax; entry = listing.readSync())
        names.push(entry.name);
      return names;
    } finally {
      listing.closeSync();
    }
  } catch {
    return []; // A directory may be writable without being readable.
  }
}

function hasEnded(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}

function pidNamespace(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return ""; // Only Linux has one.
  }
}
