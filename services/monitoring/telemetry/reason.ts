import { OverloadedError, SafeOperationError } from "../../errors/index.js";

/** The reason of a stage whose change drops out of a group commit. The change is retried, so no call fails with it. */
export const NOT_GROUPED = "NOT_GROUPED";

/**
 * The reason by which spans and metrics name an error. Its message is never used: it may name paths (I15), and each one
 * would begin a new time series. "OK" means that an earlier call made the change, which a stage reports by throwing.
 */
export function reasonOf(error: unknown): string {
  if (error instanceof SafeOperationError) return error.reason;
  // Compared by name, because telemetry may not import the protocol, which defines the class.
  if (error instanceof Error && error.name === "EarlierOutcome") return "OK";
  if (error instanceof Error && error.name === "NotGroupedError") return NOT_GROUPED;
  return error instanceof DOMException && error.name === "AbortError" ? "CANCELLED" : "INTERNAL";
}

const FAILED_STATUSES = new Set(["UNKNOWN", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"]);
const FAILED_REASONS = new Set(["VOLUME_FULL", "VOLUME_READ_ONLY", "LOCK_FENCED"]);

/** Whether the service is at fault, or has rightly refused the request. Only the first lowers the success rate. */
export function resultOf(error: unknown): "failed" | "rejected" {
  const isFault = FAILED_STATUSES.has(statusOf(error)) || FAILED_REASONS.has(reasonOf(error));
  return isFault || error instanceof OverloadedError ? "failed" : "rejected";
}

/** The gRPC status with which a call ends that threw `error`. */
export function statusOf(error: unknown): string {
  if (error instanceof SafeOperationError) return error.status;
  return reasonOf(error);
}
