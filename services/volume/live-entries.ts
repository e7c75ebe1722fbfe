import { isUtf8 } from "node:buffer";
import { type Dirent, readdir } from "node:fs";
import { promisify } from "node:util";
import { pulse } from "./pulse.js";
import { type EntryType, unless } from "./volume.js";

/** What a directory holds at one name. */
export interface LiveEntry {
  /** With U+FFFD for each byte that is not UTF-8. */
  readonly name: string;
  /** The name as the file system has it, if that is not UTF-8. Several entries may share the same `name` then. */
  readonly bytes?: Uint8Array;
  readonly type: EntryType;
}

/** The name of an entry as the file system has it. */
export const bytesOf = ({ name, bytes }: LiveEntry): Uint8Array => bytes ?? Buffer.from(name);

const readDirectory = promisify(readdir);

/** All entries of the directory at `path`. */
export async function readEntries(path: string): Promise<LiveEntry[]> {
  // ENOENT: where a file system tells no types, Node looks each name up, and misses one that is not UTF-8.
  const entries = await unless(["ENOENT"], pulse.watch(readDirectory(path, { withFileTypes: true })));
  if (!entries || entries.some(({ name }) => name.includes("\ufffd"))) return await readAsBytes(path);
  return entries.map((entry) => ({ name: entry.name, type: typeOf(entry) }));
}

/** For names that are not UTF-8. A buffer for each name takes several times as long as a string. */
async function readAsBytes(path: string): Promise<LiveEntry[]> {
  const entries = await pulse.watch(readDirectory(path, { withFileTypes: true, encoding: "buffer" }));
  return entries.map((entry) => {
    const plain = { name: entry.name.toString(), type: typeOf(entry) };
    return isUtf8(entry.name) ? plain : { ...plain, bytes: entry.name };
  });
}

function typeOf(entry: Dirent<Buffer | string>): EntryType {
  if (entry.isFile()) return "file";
  if (entry.isDirectory()) return "directory";
  return entry.isSymbolicLink() ? "symlink" : "other";
}
