import { createHash, type Hash } from "node:crypto";
import type { Content } from "../../model/content.js";
import type { Throttle } from "../packs/throttle.js";

/** Reads a copy of a content, from byte `from` on. */
export type CopyReader = (from?: number) => AsyncIterable<Uint8Array>;

/** The most that is held in memory. A content that has grown by more is stored whole. */
const APPENDED_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Takes from the copy of a damaged content only what it adds to the content before it. The state of the digest carries
 * over from one call to the next, so the repair of a log reads it once, and still verifies each revision.
 */
export class AppendedBytes {
  private digest: Hash = createHash("sha256");

  constructor(private readonly throttle: Throttle) {}

  /** Undefined unless the digests prove that `content` is `before` followed by the returned bytes. */
  async of(before: Content, content: Content, copy: CopyReader): Promise<Uint8Array[] | undefined> {
    const addedBytes = content.sizeBytes - before.sizeBytes;
    if (before.sizeBytes === 0 || addedBytes < 0 || addedBytes > APPENDED_BYTES_MAX) return undefined;
    if (!this.isAt(before)) {
      this.digest = createHash("sha256");
      for await (const _part of this.hashed(copy(), before.sizeBytes));
      if (!this.isAt(before)) return undefined;
    }
    const parts: Uint8Array[] = [];
    for await (const part of this.hashed(copy(before.sizeBytes), addedBytes)) parts.push(part);
    return this.isAt(content) ? parts : undefined;
  }

  private isAt({ sha256 }: Content): boolean {
    return this.digest.copy().digest().equals(sha256);
  }

  private async *hashed(bytes: AsyncIterable<Uint8Array>, sizeBytes: number): AsyncGenerator<Uint8Array> {
    let leftBytes = sizeBytes;
    for await (const all of bytes) {
      const part = all.subarray(0, leftBytes);
      this.digest.update(part);
      yield part;
      await this.throttle.spend(part.length);
      leftBytes -= part.length;
      if (leftBytes === 0) return;
    }
  }
}
