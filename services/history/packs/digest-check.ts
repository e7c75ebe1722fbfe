import { createHash, type Hash } from "node:crypto";
import { sha256Of } from "./bytes.js";

/** Compares the parts of a whole content with its SHA-256. It outlives a read that has to resume in another pack. */
export class DigestCheck {
  /** Undefined for a content of one part, for which a Hash object costs more than the hashing. */
  private hash: Hash | undefined;

  private constructor(private readonly sha256: Uint8Array) {}

  /** Undefined for a range, and for bytes without a digest. */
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
