import { createHash } from "node:crypto";

/** The SHA-256 of a stream, and of several of its prefixes, in one pass. */
export class Digests {
  /** The digest of each prefix in `ends` that the stream has completed. */
  readonly prefixes: Uint8Array[] = [];
  private readonly hash = createHash("sha256");
  private sizeBytes = 0;

  /** `ends` are the lengths of the prefixes, in ascending order. */
  constructor(private readonly ends: readonly number[] = []) {
    this.update(new Uint8Array());
  }

  update(chunk: Uint8Array): void {
    let from = 0;
    for (let end = this.next; end <= this.sizeBytes + chunk.length; end = this.next) {
      this.hash.update(chunk.subarray(from, end - this.sizeBytes));
      from = end - this.sizeBytes;
      this.prefixes.push(this.hash.copy().digest());
    }
    if (from < chunk.length) this.hash.update(chunk.subarray(from));
    this.sizeBytes += chunk.length;
  }

  digest(): Uint8Array {
    return this.hash.digest();
  }

  private get next(): number {
    return this.ends[this.prefixes.length] ?? Number.POSITIVE_INFINITY;
  }
}
