import { SafeOperationError } from "./safe-operation-error.js";

/** The replica cannot write its audit trail, so it refuses every call that needs an audit entry. */
export class AuditUnavailableError extends SafeOperationError {
  constructor(cause?: unknown) {
    super(
      "VOLUME_UNAVAILABLE",
      "UNAVAILABLE",
      "This replica cannot write its audit trail to the volume. Nothing was changed; try again later. An administrator finds the cause in the replica's log.",
      { retryAfterMs: 1_000, cause },
    );
  }
}
