/**
 * Per-block checksums of a stored file content. They let a reader verify a byte range without reading the whole
 * content.
 */
import { crc32c } from "@node-rs/crc32";
import type { BlockSums } from "../../model/content.js";
import { joinCrc32c } from "../../model/crc32c-join.js";

/** The smallest block size. It equals the usual chunk size of `readHandle`, so that few chunks span two blocks. */
const BLOCK_BYTES_MIN = 256 * 1024;
/** The largest block size. It bounds memory, because a reader buffers each block until it is verified. */
const BLOCK_BYTES_MAX = 16 * 1024 * 1024;
/** The maximum number of checksums (4 bytes each) over all contents of one record. */
const SUMS_MAX = 16_384;

/** Computes the block checksums of a content from its chunks. */
export class BlockSummer {
  readonly sums: BlockSums;
  private readonly crcs: Buffer;
  private position = 0;

  /**
   * `paths` is the number of paths in the journal record, which share `SUMS_MAX` equally. Undefined if the content fits
   * into one block, or would need blocks above the largest size.
   */
  static for(sizeBytes: number, paths: number): BlockSummer | undefined {
    let blockBytes = BLOCK_BYTES_MIN;
    while (sizeBytes / blockBytes > SUMS_MAX / paths) blockBytes *= 2;
    return sizeBytes <= blockBytes || blockBytes > BLOCK_BYTES_MAX ? undefined : new BlockSummer(sizeBytes, blockBytes);
  }

  private constructor(sizeBytes: number, blockBytes: number) {
    this.crcs = Buffer.alloc(4 * Math.ceil(sizeBytes / blockBytes));
    this.sums = { blockBytes, crcs: this.crcs };
  }

  /** `crc` is that of `chunk`, if the caller has it. */
  update(chunk: Uint8Array, crc?: number): void {
    const { blockBytes } = this.sums;
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + blockBytes - (this.position % blockBytes));
      const offset = 4 * Math.floor(this.position / blockBytes);
      const own = crc !== undefined && part.length === chunk.length ? crc : crc32c(part);
      this.crcs.writeUInt32LE(joinCrc32c(this.crcs.readUInt32LE(offset), own, part.length), offset);
      at += part.length;
      this.position += part.length;
    }
  }
}

/** The block checksums of `chunks`; see `BlockSummer.for`. */
export async function blockSumsOf(
  chunks: AsyncIterable<Uint8Array>,
  sizeBytes: number,
  paths: number,
): Promise<BlockSums | undefined> {
  const summer = BlockSummer.for(sizeBytes, paths);
  if (!summer) return undefined;
  for await (const chunk of chunks) {
    summer.update(chunk);
  }
  return summer.sums;
}

/** The range of whole blocks around the bytes from `from` to `to`. */
export function aroundRange({ blockBytes }: BlockSums, from: number, to: number, sizeBytes: number): [number, number] {
  return [from - (from % blockBytes), Math.min(sizeBytes, Math.ceil(to / blockBytes) * blockBytes)];
}

/** Yields the blocks from offset `from`, each after verifying its CRC. Throws `damaged()` at the first mismatch. */
export async function* checkedBlocks(
  chunks: AsyncIterable<Uint8Array>,
  { blockBytes, crcs }: BlockSums,
  from: number,
  damaged: () => Error,
): AsyncGenerator<Uint8Array> {
  const sums = Buffer.from(crcs.buffer, crcs.byteOffset, crcs.length);
  let block = from / blockBytes;
  for await (const { parts, crc } of blocksIn(chunks, blockBytes)) {
    if (crc !== sums.readUInt32LE(4 * block++)) throw damaged();
    yield* parts;
  }
}

async function* blocksIn(chunks: AsyncIterable<Uint8Array>, blockBytes: number) {
  let block = { parts: [] as Uint8Array[], crc: 0, length: 0 };
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + blockBytes - block.length);
      at += part.length;
      block.parts.push(part);
      block.crc = crc32c(part, block.crc);
      block.length += part.length;
      if (block.length < blockBytes) continue;
      yield block;
      block = { parts: [], crc: 0, length: 0 };
    }
  if (block.length > 0) yield block;
}
