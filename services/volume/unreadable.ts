import { readlinkSync } from "node:fs";
import { codeOf, type Name } from "./volume.js";

/** Whether `error` may mean a bad sector, or a failed checksum of the file system. An outage gives the same codes. */
export const isUnreadable = (error: unknown): boolean => ["EIO", "EBADMSG", "EUCLEAN"].includes(codeOf(error) ?? "");

/** Undefined if `read` fails as it does on a bad block. */
export const unlessUnreadable = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error: unknown) => {
    if (!isUnreadable(error)) throw error;
    return undefined;
  });

/**
 * What the block layer answers for a medium error, and for a failed integrity check. A read through the page cache gets
 * EIO for both. From other calls these codes mean a missing attribute and a bad name.
 */
const OF_DIRECT_READ = ["ENODATA", "EILSEQ"];

const files = new WeakMap<Error, string>();

/**
 * Rethrows the error of a read, as EIO if it means a bad block. If `name` is an unreadable file below `store`, it first
 * notes the file's path, which the error of read(2) lacks. The path comes from /proc, so this makes no call to the
 * volume.
 */
export function throwWithFile(cause: unknown, store: Name, name: Name): never {
  const code = codeOf(cause) ?? "";
  const error = OF_DIRECT_READ.includes(code)
    ? Object.assign(new Error(`EIO: a read has failed with ${code}`, { cause }), { code: "EIO" })
    : cause;
  if (isUnreadable(error) && name.at.startsWith(store.at))
    files.set(error as Error, `${readlinkSync(store.at.slice(0, -1))}/${name.at.slice(store.at.length)}`);
  throw error;
}

/** The path of the store file whose failed read has led to `error`, if there is one. */
export const unreadableFileOf = (error: unknown): string | undefined =>
  error instanceof Error ? (files.get(error) ?? unreadableFileOf(error.cause)) : undefined;
