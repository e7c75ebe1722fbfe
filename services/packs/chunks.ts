import type { BlockWriter } from "./block-writer.js";
import { encodePlace, type Place } from "./entries.js";
import { PackDamagedError, type PackRef, type Piece } from "./pack.js";
import type { Packs } from "./packs.js";
import { TableBuilder } from "./table.js";

/** New chunks of a path wait in memory up to this size, to be put side by side. */
const WINDOW_BYTES_MAX = 32 * 1024 * 1024;

export interface Chunk {
  /** About how many chunks come before it in its file. All versions of one place in a file have the same position. */
  readonly position: number;
  /** Undefined while it waits. Without `pack` it is in the pack that is being written. */
  place: (Place & { readonly pack?: PackRef }) | undefined;
}

/**
 * Stores each chunk once. It sorts the new chunks of a path by position, so that all versions of a place lie side by
 * side in one block, where the compressor finds what they share.
 */
export class Chunks {
  readonly table = new TableBuilder();
  private readonly known = new Map<string, Chunk>();
  private readonly checkedBlocks = new Map<string, Promise<void>>();
  private window: { chunk: Chunk; bytes: Uint8Array; digest: string | undefined }[] = [];
  private windowBytes = 0;

  constructor(
    private readonly blocks: BlockWriter,
    private readonly packs: Packs,
    private readonly dedupeWith: readonly PackRef[],
  ) {}

  /** Adds a small content as one chunk. */
  addWhole(bytes: Uint8Array): Promise<Chunk> {
    return this.wait({ position: 0, place: undefined }, bytes, undefined);
  }

  /** Adds a chunk of a content that was cut. `before` is the chunk before it there. */
  async add(bytes: Uint8Array, digest: string, before: Chunk | undefined): Promise<Chunk> {
    const known = this.known.get(digest);
    if (known) return known;
    const chunk = { position: (before?.position ?? -1) + 1, place: await this.elsewhere(digest) };
    this.known.set(digest, chunk);
    return chunk.place ? chunk : this.wait(chunk, bytes, digest);
  }

  /** Gives every chunk its place. */
  async place(): Promise<void> {
    for (const { chunk, bytes, digest } of this.window.sort((a, b) => a.chunk.position - b.chunk.position)) {
      chunk.place = await this.blocks.addChunk(bytes);
      if (digest !== undefined) this.table.set(digest, encodePlace(chunk.place));
    }
    this.window = [];
    this.windowBytes = 0;
  }

  private async wait(chunk: Chunk, bytes: Uint8Array, digest: string | undefined): Promise<Chunk> {
    this.window.push({ chunk, bytes: Buffer.from(bytes), digest });
    this.windowBytes += bytes.length;
    if (this.windowBytes >= WINDOW_BYTES_MAX) await this.place();
    return chunk;
  }

  /** The chunk in another pack. Its block is checked first: sound bytes must not be dropped for damaged ones. */
  private async elsewhere(digest: string): Promise<Piece | undefined> {
    for (const ref of this.dedupeWith)
      try {
        const piece = await this.packs.chunk(ref, digest);
        if (!piece) continue;
        const file = await this.packs.file(ref);
        const name = `${ref.name}/${piece.block}`;
        if (!this.checkedBlocks.has(name)) this.checkedBlocks.set(name, file.check(file.blocks[piece.block]!));
        await this.checkedBlocks.get(name);
        return piece;
      } catch (error) {
        if (!(error instanceof PackDamagedError)) throw error;
      }
    return undefined;
  }
}
