import {
  errnoName,
  isRefusal,
  SafeOperationError,
  VolumeFullError,
  VolumeUnavailableError,
} from "../../errors/index.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { codeOf } from "../../volume/volume.js";

/**
 * The journal replay after a power cut could not finish, because the volume is full or read-only. Nothing is lost, and
 * the replay can be resumed.
 */
export class UnfinishedReplayError extends Error {
  /** The volume's errno, under the same property name as in Node's file system errors. */
  readonly code: string;

  constructor(
    /** Paths whose live files may still differ from their last acknowledged change. */
    readonly paths: readonly FilePath[],
    cause: unknown,
  ) {
    const code = refusalIn(cause) ?? "";
    const [first, ...others] = paths;
    const more = others.length > 0 ? ` and ${others.length} more` : "";
    const goal = first === undefined ? "its recovery can end" : `${JSON.stringify(first)}${more} can be brought back`;
    const state =
      code === "EROFS" ? "read-only (EROFS): make it writable" : `full (${errnoName(code)}): free space on it`;
    super(`the volume is ${state}, so that ${goal}`, { cause });
    this.name = "UnfinishedReplayError";
    this.code = code;
  }

  /**
   * The error for a read of `path` ("" for the whole volume) that overlaps an unrecovered path; undefined if the read
   * is safe.
   */
  refusalOf(path: string): SafeOperationError | undefined {
    const open = this.paths.find((each) => isWithin(each, path) || isWithin(path, each));
    if (open === undefined) return undefined;
    const what = `A power cut has set ${JSON.stringify(open)} back, and the volume takes nothing to bring it back (${this.code}).`;
    const facts = { path: open, errno: this.code };
    return this.code === "EROFS"
      ? new VolumeUnavailableError(this, what, facts, "make the volume writable, then try again")
      : new VolumeFullError(this, what, facts);
  }
}

/** The errno by which a volume says that it is full or read-only; undefined for any other error. */
export function refusalIn(error: unknown): string | undefined {
  // Look inside a client error, too. If a full or read-only volume kept the replica from registering at startup,
  // `Incarnation` throws a client error whose `cause` has the errno.
  const code = codeOf(error instanceof SafeOperationError ? error.cause : error);
  return isRefusal(code) ? code : undefined;
}
