import { crc32c } from "@node-rs/crc32";
import { BLOCK_HEADER_BYTES } from "../history/packs/block.js";
import { ByteReader } from "../model/byte-reader.js";

/**
 * The largest accepted size of a pack block. Real blocks are smaller; the limit keeps a damaged length field from
 * exhausting the memory.
 */
const BLOCK_BYTES_MAX = 256 * 1024 * 1024;

/** A file fails its integrity check: either the mirror's copy, or the volume's copy during an upload. */
export class MirrorDamagedError extends Error {
  constructor(
    readonly key: string,
    readonly what: string,
  ) {
    super(`${key} is damaged: ${what}`);
    this.name = "MirrorDamagedError";
  }
}

/** Reads the blocks of a file in pack format sequentially from a byte stream, such as a download from the mirror. */
export class BlockReader extends ByteReader implements AsyncDisposable {
  constructor(
    private readonly key: string,
    private readonly source: AsyncIterator<Uint8Array>,
  ) {
    super(source);
  }

  async exactly(sizeBytes: number): Promise<Buffer> {
    const bytes = await this.read(sizeBytes);
    if (bytes.length < sizeBytes) throw new MirrorDamagedError(this.key, `it ends early, at byte ${this.position}`);
    return bytes;
  }

  /**
   * Reads the next block without decoding it, and checks its CRC. A block that extends past the offset `end` is damage.
   */
  async block(end = Number.POSITIVE_INFINITY): Promise<Buffer> {
    const offset = this.position;
    const damaged = () => new MirrorDamagedError(this.key, `the block at byte ${offset} does not match its checksum`);
    const header = await this.exactly(BLOCK_HEADER_BYTES);
    const length = BLOCK_HEADER_BYTES + header.readUInt32LE(4);
    if (length > Math.min(BLOCK_BYTES_MAX, end - offset)) throw damaged();
    const stored = Buffer.concat([header, await this.exactly(length - BLOCK_HEADER_BYTES)]);
    if (crc32c(stored.subarray(4)) !== stored.readUInt32LE(0)) throw damaged();
    return stored;
  }

  async assertEnd(): Promise<void> {
    if ((await this.read(1)).length > 0) throw new MirrorDamagedError(this.key, "it goes on behind its end");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.source.return?.();
  }
}
