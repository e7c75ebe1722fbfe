import { lstatSync } from "node:fs";
import { types } from "node:util";

/** What is wrong with a local file or directory, by the errno of the failed call. */
const LOCAL_REASONS: Readonly<Record<string, string>> = {
  ENOENT: "it went away meanwhile",
  EACCES: "permission denied",
  EPERM: "permission denied",
  EISDIR: "a directory has this name",
  ENOTDIR: "a file is where a directory is needed",
  EEXIST: "something else has this name",
  ENAMETOOLONG: "its name or path is too long here",
  ELOOP: "symbolic links lead in a circle",
  ENOSPC: "the disk is full",
  EDQUOT: "the disk quota is used up",
  EROFS: "the file system is read-only",
  EIO: "the disk cannot read or write it",
  EINVAL: "the file system does not take this name",
  EILSEQ: "the file system does not take this name",
  EFBIG: "the file would be larger than is allowed",
  EPIPE: "its reader has closed it",
  ENXIO: "it cannot be opened as a file",
  ESTALE: "it went away meanwhile",
};

/** Whether the path no longer exists. ESTALE does not count, because a stale mount may still have all its files. */
export function hasVanished(local: string | Buffer): boolean {
  try {
    lstatSync(local);
    return false;
  } catch (error) {
    return ["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "");
  }
}

/** The reason for people. Undefined when the error does not come from the local file system. */
export function localReason(error: unknown): string | undefined {
  const { code, syscall, message } = error as NodeJS.ErrnoException;
  if (!types.isNativeError(error) || typeof code !== "string" || syscall === undefined) return undefined;
  return LOCAL_REASONS[code] ?? message;
}
