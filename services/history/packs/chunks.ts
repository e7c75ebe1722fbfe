import assert from "node:assert/strict";
import { freeBuffer } from "../../model/spent-buffers.js";
import type { BlockWriter } from "./block-writer.js";
import type { PackLocation } from "./entries.js";

/** How many bytes of one path's new chunks are buffered, so that they can be reordered (see `Chunks`). */
const WINDOW_BYTES_MAX = 32 * 1024 * 1024;
/** The size of each buffer: four times the largest chunk. */
const SLAB_BYTES = 1024 * 1024;

export interface Chunk {
  /** The chunk's approximate index in its file. Versions of the same file region have the same position. */
  readonly position: number;
  /** Its location in the pack; undefined while it is buffered. */
  location: PackLocation | undefined;
}

/**
 * Deduplicates the chunks of a pack. A path's new chunks are sorted by file position, then by revision. Versions of the
 * same region thus become adjacent in a block, and zstd stores little more than their differences.
 */
export class Chunks {
  /** Set while the current path has only one content. There is nothing to reorder then, so chunks are not buffered. */
  areInOrder = false;
  private readonly known = new Map<string, Chunk>();
  private window: { chunk: Chunk; bytes: Uint8Array }[] = [];
  private readonly slabs: Buffer[] = [];
  /** Bytes used in the last slab. */
  private usedBytes = 0;

  constructor(private readonly blocks: BlockWriter) {}

  /** Copies the bytes of a new chunk. `before` is the chunk before this one in its content. */
  async add(bytes: Uint8Array, digest: string, before: Chunk | undefined): Promise<Chunk> {
    const known = this.known.get(digest);
    if (known) return known;
    const location = this.areInOrder ? await this.blocks.addChunk(bytes) : undefined;
    const chunk = { position: (before?.position ?? -1) + 1, location };
    this.known.set(digest, chunk);
    if (location) return chunk;
    this.window.push({ chunk, bytes: this.copyOf(bytes) });
    if (this.slabs.length * SLAB_BYTES > WINDOW_BYTES_MAX) await this.flush();
    return chunk;
  }

  /** Writes all buffered chunks to blocks, which assigns their locations. */
  async flush(): Promise<void> {
    for (const { chunk, bytes } of this.window.sort((left, right) => left.chunk.position - right.chunk.position))
      chunk.location = await this.blocks.addChunk(bytes);
    this.window = [];
    this.slabs.splice(1).forEach(freeBuffer);
    this.usedBytes = 0;
  }

  private copyOf(bytes: Uint8Array): Uint8Array {
    if (this.slabs.length === 0 || this.usedBytes + bytes.length > SLAB_BYTES) {
      this.slabs.push(Buffer.allocUnsafeSlow(SLAB_BYTES));
      this.usedBytes = 0;
    }
    const copy = this.slabs.at(-1)!.subarray(this.usedBytes, this.usedBytes + bytes.length);
    copy.set(bytes);
    this.usedBytes += bytes.length;
    return copy;
  }
}

/** The locations of `chunks`, with adjacent ones coalesced. */
export function locationsOf(chunks: readonly Chunk[]): PackLocation[] {
  const locations: PackLocation[] = [];
  for (const { location } of chunks) {
    assert(location, "chunks are placed before their path is added");
    const last = locations.at(-1);
    if (last?.block === location.block && last.offset + last.length === location.offset)
      locations[locations.length - 1] = { ...last, length: last.length + location.length };
    else locations.push(location);
  }
  return locations;
}
