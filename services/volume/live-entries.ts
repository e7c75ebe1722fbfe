import { type Dirent, fstatSync, readdir, readdirSync } from "node:fs";
import { promisify } from "node:util";
import { mapInSlices } from "../model/async/event-loop.js";
import { spelled } from "../model/paths/spelling.js";
import { onDisk } from "./on-disk.js";
import { stallDetector } from "./stall-detector.js";
import { codeOf, type EntryType, type LiveEntry, unless } from "./volume.js";

const readDirectory = promisify(readdir);

/** On ext4, a directory of this size has up to about 2,000 entries. Most other file systems count fewer bytes. */
const SMALL_BYTES_MAX = 64 * 1024;

/**
 * `readEntries` for a worker thread, which other calls share. Undefined for a large directory, for a name that may not
 * be UTF-8, and after a failure that `readEntries` handles or its caller explains.
 */
export function readSmallSync(directory: number): LiveEntry[] | undefined {
  try {
    if (fstatSync(directory).size > SMALL_BYTES_MAX) return undefined;
    const entries = readdirSync(`/proc/self/fd/${directory}/.`, { withFileTypes: true });
    return entries.some(mayNotBeUtf8) ? undefined : entries.map(entryOf);
  } catch (error) {
    if (codeOf(error) === "EACCES" || codeOf(error) === "ENOENT") return undefined;
    throw error;
  }
}

/**
 * A sort key in UTF-8 byte order, as page tokens are compared. JavaScript sorts by UTF-16, which differs beyond U+FFFF,
 * so the key has one character for each byte.
 */
export const sortKeyOf = ({ name }: LiveEntry): string =>
  /^[ -~]*$/.test(name) ? name : Buffer.from(name).toString("latin1");

/** All entries of the directory `at`. */
export async function readEntries(at: string): Promise<LiveEntry[]> {
  const path = onDisk(at);
  // If the file system reports no entry types (d_type), Node stats each name. That fails with ENOENT for a name that is
  // not UTF-8, which the second listing below handles.
  const texts = await unless(["ENOENT"], stallDetector.watch(readDirectory(path, { withFileTypes: true })));
  // List again as raw bytes only if a name may not be UTF-8, because that is several times slower.
  const entries: Dirent<Buffer | string>[] =
    !texts || texts.some(mayNotBeUtf8)
      ? await stallDetector.watch(readDirectory(path, { withFileTypes: true, encoding: "buffer" }))
      : texts;
  return await mapInSlices(entries, entryOf);
}

const mayNotBeUtf8 = ({ name }: Dirent): boolean => name.includes("\ufffd");

const entryOf = (entry: Dirent<Buffer | string>): LiveEntry => ({ name: spelled(entry.name), type: typeOf(entry) });

function typeOf(entry: Dirent<Buffer | string>): EntryType {
  if (entry.isFile()) return "file";
  if (entry.isDirectory()) return "directory";
  return entry.isSymbolicLink() ? "symlink" : "other";
}
