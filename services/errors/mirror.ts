import { RecoveryError } from "./recovery.js";

/** `none`, `refused` and `damaged` last until an operator acts. `failing` may be transient. */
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
