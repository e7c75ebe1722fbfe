/** The files of a SQLite database: the database itself, and its *side files*, whose names add an ending. */
import { type FilePath, problemOfPath } from "./paths/path.js";

/** How each file begins, in hexadecimal, by its ending. A name alone proves nothing. */
const SQLITE_MAGIC = {
  "": /^53514c6974652066/,
  "-wal": /^377f068[23]/,
  "-journal": /^d9d505f920a163d7/,
  "-shm": /^(18e22d00|002de218)/,
} as const;
export const SQLITE_MAGIC_BYTES = 8;

/** A database consists of whole pages, whose size is a multiple of this. */
const PAGE_BYTES_MIN = 512;

export const mayBeDatabase = (sizeBytes: number): boolean => sizeBytes > 0 && sizeBytes % PAGE_BYTES_MIN === 0;

const SIDE_ENDING = /(?<=[^/])-(wal|journal|shm)$/;

export const hasSideEnding = (path: string): boolean => SIDE_ENDING.test(path);

/** The paths of all files of the database to which `path` would belong, including `path`. */
export function databaseFilesOf(path: FilePath): FilePath[] {
  const database = path.replace(SIDE_ENDING, "");
  const all = Object.keys(SQLITE_MAGIC).map((ending) => `${database}${ending}` as FilePath);
  return all.filter((each) => !problemOfPath(each));
}

export function beginsAsSqlite(path: string, start: Uint8Array): boolean {
  const ending = (SIDE_ENDING.exec(path)?.[0] ?? "") as keyof typeof SQLITE_MAGIC;
  return SQLITE_MAGIC[ending].test(Buffer.from(start).toString("hex"));
}
