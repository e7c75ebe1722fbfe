import { isUnknown } from "../../past/past-tree.js";
import { isLasting } from "../../read/query/link-above.js";

/**
 * Lets a call go on with the path as it was sent, where its handler reports what is missing. Any other error, such as
 * one of the volume or of Redis, must fail the call: it may have passed by then, and the call would silently answer for
 * the link alone.
 */
export function ignoreUnresolvable(error: unknown): undefined {
  if (isLasting(error) || isUnknown(error)) return undefined;
  throw error;
}
