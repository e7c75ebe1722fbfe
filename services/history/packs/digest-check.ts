import { createHash, type Hash } from "node:crypto";
import { sha256Of } from "./bytes.js";

/**
 * Verifies the SHA-256 of a content that is read in parts. It is a separate object so that its state survives when a
 * pack is replaced during the read, and the read resumes in the new pack.
 */
export class DigestCheck {
  /** Created at the first `add`. A content of one part is hashed in one call, which is cheaper than creating a Hash. */
  private hash: Hash | undefined;

  private constructor(private readonly sha256: Uint8Array) {}

  /**
   * A check for a read from `from` to `to`. Undefined if that is not the whole content, or the content has no digest.
   */
  static of(content: { readonly sha256?: Uint8Array; readonly sizeBytes: number }, from: number, to: number) {
    return content.sha256 && from === 0 && to >= content.sizeBytes ? new DigestCheck(content.sha256) : undefined;
  }

  /** Takes each part but the last. */
  add(part: Uint8Array): void {
    this.hash ??= createHash("sha256");
    this.hash.update(part);
  }

  /** Whether the digest matches with `last` appended. Changes no state, so the last part can be retried. */
  matchesWith(last: Uint8Array): boolean {
    return (this.hash?.copy().update(last).digest() ?? sha256Of(last)).equals(this.sha256);
  }
}
