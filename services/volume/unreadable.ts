import { readlinkSync } from "node:fs";
import { codeOf, type Name } from "./volume.js";

/** Whether `error` may mean a bad sector, or a failed checksum of the file system. An outage gives the same codes. */
export const isUnreadable = (error: unknown): boolean => ["EIO", "EBADMSG", "EUCLEAN"].includes(codeOf(error) ?? "");

const files = new WeakMap<Error, string>();

/**
 * Rethrows the error of a read. If `name` is an unreadable file below `store`, it first notes the file's path, which
 * the error of read(2) lacks. The path comes from /proc, so this makes no call to the volume.
 */
export function throwWithFile(error: unknown, store: Name, name: Name): never {
  if (isUnreadable(error) && name.at.startsWith(store.at))
    files.set(error as Error, `${readlinkSync(store.at.slice(0, -1))}/${name.at.slice(store.at.length)}`);
  throw error;
}

/** The path of the store file whose failed read has led to `error`, if there is one. */
export const unreadableFileOf = (error: unknown): string | undefined =>
  error instanceof Error ? (files.get(error) ?? unreadableFileOf(error.cause)) : undefined;
