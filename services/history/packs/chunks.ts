import assert from "node:assert/strict";
import { freeBuffer } from "../../model/spent-buffers.js";
import type { BlockWriter } from "./block-writer.js";
import type { PackLocation } from "./entries.js";

/** New chunks of a path wait in memory up to this size, to be put side by side. */
const WINDOW_BYTES_MAX = 32 * 1024 * 1024;
/** They wait in buffers of this size, four times that of the largest chunk. */
const SLAB_BYTES = 1024 * 1024;

export interface Chunk {
  /** About how many chunks come before it in its file. All versions of one place in a file have the same position. */
  readonly position: number;
  /** Undefined while it waits. */
  place: PackLocation | undefined;
}

/**
 * Stores each chunk once. It sorts the new chunks of a path by position, so that all versions of a place lie side by
 * side in one block, where the compressor finds what they share.
 */
export class Chunks {
  /** Set while a path has a single content. Its chunks come in their order, and need not wait. */
  areInOrder = false;
  private readonly known = new Map<string, Chunk>();
  private window: { chunk: Chunk; bytes: Uint8Array }[] = [];
  private readonly slabs: Buffer[] = [];
  /** Of the last slab. */
  private usedBytes = 0;

  constructor(private readonly blocks: BlockWriter) {}

  /** Copies the bytes of a new chunk. `before` is the chunk before this one in its content. */
  async add(bytes: Uint8Array, digest: string, before: Chunk | undefined): Promise<Chunk> {
    const known = this.known.get(digest);
    if (known) return known;
    const place = this.areInOrder ? await this.blocks.addChunk(bytes) : undefined;
    const chunk = { position: (before?.position ?? -1) + 1, place };
    this.known.set(digest, chunk);
    if (place) return chunk;
    this.window.push({ chunk, bytes: this.copyOf(bytes) });
    if (this.slabs.length * SLAB_BYTES > WINDOW_BYTES_MAX) await this.place();
    return chunk;
  }

  /** Gives every chunk its place. */
  async place(): Promise<void> {
    for (const { chunk, bytes } of this.window.sort((left, right) => left.chunk.position - right.chunk.position))
      chunk.place = await this.blocks.addChunk(bytes);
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

/** The places of chunks. Neighbours in a block become one. */
export function locationsOf(chunks: readonly Chunk[]): PackLocation[] {
  const locations: PackLocation[] = [];
  for (const { place } of chunks) {
    assert(place, "chunks are placed before their path is added");
    const last = locations.at(-1);
    if (last?.block === place.block && last.offset + last.length === place.offset)
      locations[locations.length - 1] = { ...last, length: last.length + place.length };
    else locations.push(place);
  }
  return locations;
}
