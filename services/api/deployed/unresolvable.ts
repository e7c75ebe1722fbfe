import { SafeOperationError } from "../../errors/index.js";
import { isUnknown } from "../../past/past-tree.js";

/** The history lacks the link or the point, or the request or the replica's rights do not reach them. */
const LASTING = ["NOT_FOUND", "DATA_LOSS", "INVALID_ARGUMENT", "PERMISSION_DENIED"];

/**
 * Lets a call go on with the path as it was sent, where its handler reports what is missing. Any other error, such as
 * one of the volume or of Redis, must fail the call: it may have passed by then, and the call would silently answer for
 * the link alone.
 */
export function ignoreUnresolvable(error: unknown): undefined {
  const isLasting =
    error instanceof SafeOperationError
      ? LASTING.includes(error.status)
      : (error as NodeJS.ErrnoException).code === "EACCES";
  if (isLasting || isUnknown(error)) return undefined;
  throw error;
}
