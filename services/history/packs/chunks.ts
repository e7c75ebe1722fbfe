import assert from "node:assert/strict";
import type { BlockWriter } from "./block-writer.js";
import type { PackLocation } from "./entries.js";

/** New chunks of a path wait in memory up to this size, to be put side by side. */
const WINDOW_BYTES_MAX = 32 * 1024 * 1024;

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
  private readonly known = new Map<string, Chunk>();
  private window: { chunk: Chunk; bytes: Uint8Array }[] = [];
  private windowBytes = 0;

  constructor(private readonly blocks: BlockWriter) {}

  /** `before` is the chunk before this one in its content. */
  async add(bytes: Uint8Array, digest: string, before: Chunk | undefined): Promise<Chunk> {
    const known = this.known.get(digest);
    if (known) return known;
    const chunk = { position: (before?.position ?? -1) + 1, place: undefined };
    this.known.set(digest, chunk);
    this.window.push({ chunk, bytes: Buffer.from(bytes) });
    this.windowBytes += bytes.length;
    if (this.windowBytes >= WINDOW_BYTES_MAX) await this.place();
    return chunk;
  }

  /** Gives every chunk its place. */
  async place(): Promise<void> {
    for (const { chunk, bytes } of this.window.sort((left, right) => left.chunk.position - right.chunk.position))
      chunk.place = await this.blocks.addChunk(bytes);
    this.window = [];
    this.windowBytes = 0;
  }
}

/** The places of chunks. Neighbours in a block become one. */
export function placesOf(chunks: readonly Chunk[]): PackLocation[] {
  const places: PackLocation[] = [];
  for (const { place } of chunks) {
    assert(place, "chunks are placed before their path is added");
    const last = places.at(-1);
    if (last?.block === place.block && last.offset + last.length === place.offset)
      places[places.length - 1] = { ...last, length: last.length + place.length };
    else places.push(place);
  }
  return places;
}
