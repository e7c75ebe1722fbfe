import { hash } from "node:crypto";
import { crc32c } from "@node-rs/crc32";
import { chunkBitsOf, chunksIn } from "./chunk-boundaries.js";

const DIGEST_BYTES = 32;

/** The content-defined chunks of a file. The list and the file's SHA-256 come from the same read, so they agree. */
export interface ChunkList {
  readonly lengths: Uint32Array;
  /** The SHA-256 digests of the chunks, concatenated. */
  readonly digests: Uint8Array;
  /** The CRC-32C of the whole content. Code that reads the file again uses it to check that the list still applies. */
  readonly crc: number;
}

/** Builds the `ChunkList` of one file, from its bytes in order. */
export class ChunkLister {
  private readonly lengths: number[] = [];
  private readonly digests: string[] = [];
  private crc = 0;

  constructor(private readonly sizeBytes: number) {}

  /** Consumes complete chunks from `bytes` and returns that prefix. The next call must start with the remainder. */
  add(bytes: Uint8Array, isEnd: boolean): Uint8Array {
    let takenBytes = 0;
    for (const chunk of chunksIn(bytes, chunkBitsOf(this.sizeBytes), isEnd)) {
      this.lengths.push(chunk.length);
      this.digests.push(hash("sha256", chunk, "binary"));
      takenBytes += chunk.length;
    }
    const taken = bytes.subarray(0, takenBytes);
    if (takenBytes > 0) this.crc = crc32c(taken, this.crc);
    return taken;
  }

  end(): ChunkList {
    const digests = Buffer.allocUnsafeSlow(DIGEST_BYTES * this.digests.length);
    for (const [at, digest] of this.digests.entries()) digests.write(digest, DIGEST_BYTES * at, "latin1");
    return { lengths: Uint32Array.from(this.lengths), digests, crc: this.crc };
  }
}

/** Splits a stream of buffers into the chunks of a known `ChunkList`. Only a chunk that spans buffers is copied. */
export class ChunkCutter {
  private readonly digests: Buffer;
  private index = 0;
  private begun: Uint8Array = new Uint8Array();

  constructor(private readonly list: ChunkList) {
    this.digests = Buffer.from(list.digests.buffer, list.digests.byteOffset, list.digests.length);
  }

  *add(part: Uint8Array): Generator<[bytes: Uint8Array, digest: string]> {
    for (let at = 0; at < part.length && this.index < this.list.lengths.length; ) {
      const length = this.list.lengths[this.index]!;
      const some = part.subarray(at, at + length - this.begun.length);
      at += some.length;
      const bytes = some.length === length ? some : Buffer.concat([this.begun, some]);
      if (bytes !== some) this.begun = bytes.length < length ? bytes : new Uint8Array();
      if (bytes.length < length) return;
      const start = DIGEST_BYTES * this.index++;
      yield [bytes, this.digests.toString("latin1", start, start + DIGEST_BYTES)];
    }
  }
}
