import { RecoveryError } from "./recovery.js";

/**
 * Why the mirror (the second copy of the history) is unavailable. `none` means that no mirror is configured. Only
 * `failing` may be transient, so only that cause tells the client to retry. The others need an operator.
 */
export type MirrorCause = "none" | "refused" | "damaged" | "failing";

/** A call about the mirror cannot be carried out. No file is affected. */
export class MirrorUnavailableError extends RecoveryError {
  constructor(cause: MirrorCause, sentence: string) {
    super("MIRROR_UNAVAILABLE", cause === "failing" ? "UNAVAILABLE" : "FAILED_PRECONDITION", sentence, {
      metadata: { cause },
      ...(cause === "failing" && { retryAfterMs: 1_000 }),
    });
  }
}
