import { SafefileError } from "@safefile/client";

const LASTING = new Set([
  "INVALID_ARGUMENT",
  "NOT_FOUND",
  "PERMISSION_DENIED",
  "FAILED_PRECONDITION",
  "OUT_OF_RANGE",
  "DATA_LOSS",
  "UNIMPLEMENTED",
]);

/**
 * Whether the service has refused a call because of the request, the caller's rights or the stored data. Only then may a
 * command go on without the answer to a preliminary question. An outage may be over at the next call, which would then
 * succeed on a wrong assumption.
 */
export const isLastingRefusal = (error: unknown): boolean =>
  error instanceof SafefileError && LASTING.has(error.status);
