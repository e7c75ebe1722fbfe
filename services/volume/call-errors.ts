/** The errors of calls to the volume, and the helpers that handle them. */
import { errnoName, isRefusal } from "../errors/errno.js";

/**
 * The code of a failed file-system call, such as "ENOENT"; undefined for other errors. Errnos that Node reports only by
 * number, such as ESTALE and EDQUOT, are translated to their names.
 */
export const codeOf = (error: unknown): string | undefined =>
  error instanceof Error && "code" in error && typeof error.code === "string" ? errnoName(error.code) : undefined;

/** Runs `call`; undefined when it fails with one of `codes`. */
export async function unless<T>(codes: readonly string[], call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}

/** As `unless`, for a synchronous call. */
export function unlessCode<T>(codes: readonly string[], call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}

/**
 * As `unless`, for calls whose value does not matter: true when the call succeeded, false when it failed with one of
 * `codes`. A call that may throw at once is given as a function.
 */
export async function succeeded(call: Promise<unknown> | (() => unknown), codes: readonly string[]): Promise<boolean> {
  try {
    await (typeof call === "function" ? call() : call);
    return true;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return false;
    throw error;
  }
}

/** A flush failed: what was written may be on the disk or not, and a second flush may wrongly report success (I10). */
export class DurabilityError extends Error {
  constructor(cause: unknown) {
    super("a flush to the volume failed", { cause });
    this.name = "DurabilityError";
  }
}

/** The file system has no space for an extended attribute, or does not support any. */
export class XattrRefusedError extends Error {
  constructor(cause: unknown) {
    super("the file system does not take the extended attributes", { cause });
    this.name = "XattrRefusedError";
  }
}

/** There is something other than a plain file or directory on the way: a symlink, a mount, a FIFO, a device. */
export class NotPlainError extends Error {
  constructor(
    readonly path: string,
    readonly what: "symlink" | "mount" | "special" | "directory" | "not-a-directory",
  ) {
    super(`${what} in the way`);
    this.name = "NotPlainError";
  }
}

/** The directory cannot be a volume; the message says why. */
export class VolumeRefusedError extends Error {}

/** The history root cannot be used, or does not belong to the tree. The message says what to do. */
export class HistoryRootError extends VolumeRefusedError {}

export function ignoreNotPlain(error: unknown): undefined {
  if (!(error instanceof NotPlainError)) throw error;
  return undefined;
}

/** A `catch` handler for optional writes: ignores the errors of a full or read-only volume. */
export function ignoreRefusal(error: unknown): void {
  if (!isRefusal(codeOf(error))) throw error;
}
