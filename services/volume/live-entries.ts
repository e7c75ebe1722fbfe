import { type Dirent, readdir } from "node:fs";
import { promisify } from "node:util";
import { mapInSlices } from "../model/event-loop.js";
import { spelled } from "../model/spelling.js";
import { stallDetector } from "./stall-detector.js";
import { type EntryType, type LiveEntry, unless } from "./volume.js";

const readDirectory = promisify(readdir);

/** All entries of the directory at `path`. */
export async function readEntries(path: string): Promise<LiveEntry[]> {
  // ENOENT: without d_type, Node stats each name, and fails for one that is not UTF-8.
  const texts = await unless(["ENOENT"], stallDetector.watch(readDirectory(path, { withFileTypes: true })));
  // A buffer for each name takes several times as long as a string, so it is only for names that are not UTF-8.
  const entries: Dirent<Buffer | string>[] =
    !texts || texts.some(({ name }) => name.includes("\ufffd"))
      ? await stallDetector.watch(readDirectory(path, { withFileTypes: true, encoding: "buffer" }))
      : texts;
  return await mapInSlices(entries, (entry) => ({ name: spelled(entry.name), type: typeOf(entry) }));
}

function typeOf(entry: Dirent<Buffer | string>): EntryType {
  if (entry.isFile()) return "file";
  if (entry.isDirectory()) return "directory";
  return entry.isSymbolicLink() ? "symlink" : "other";
}
