import type { Piece } from "../history/packs/pack.js";
import type { Packs } from "../history/packs/packs.js";
import { eachOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import type { ByteChunks, ContentSources, FileSource } from "./sources.js";

/** Uploaded contents that lie at most this far apart in the upload are fetched by one read. */
const GAP_BYTES_MAX = 4096;
const READS_PARALLEL = 16;

/** The place of one file in the buffer. */
export interface Slot {
  offset: number;
  /** False if a read has failed. The single calls then read the file's source again, and report the error. */
  isLoaded: boolean;
}

/** One read, into `length` bytes at `at`, for the files `slots`. */
interface Span {
  readonly at: number;
  length: number;
  readonly slots: Slot[];
}

/**
 * The contents of a batch of files in one buffer. Those that are neighbours in a pack's block or in the upload share
 * one read. No digest is checked here, since that of each staged file is.
 */
export class BatchBytes {
  private sizeBytes = 0;
  private readonly packed: (Span & { readonly first: Piece })[] = [];
  private readonly streamed: (Span & { read(length: number): ByteChunks })[] = [];
  private readonly sent: { readonly slot: Slot; readonly offset: number; readonly sizeBytes: number }[] = [];

  constructor(
    private readonly packs: Packs,
    private readonly sources: ContentSources,
  ) {}

  /** Leaves room for bytes that the caller puts there. */
  reserve(sizeBytes: number): Slot {
    this.sizeBytes += sizeBytes;
    return { offset: this.sizeBytes - sizeBytes, isLoaded: true };
  }

  /** The slot's offset is final after `load`. */
  add(given: FileSource, length: number): Slot {
    const { bytes, range, copy } = given;
    const slot = this.reserve(range ? 0 : length);
    if (length === 0) return slot;
    if (range) this.sent.push({ slot, offset: range.offset, sizeBytes: length });
    else if (copy && !bytes) this.addPieces(slot, copy.pieces);
    else {
      const read = bytes ? () => [bytes] : (given.readUndigested ?? given.read);
      this.streamed.push({ at: slot.offset, length, slots: [slot], read });
    }
    return slot;
  }

  private addPieces(slot: Slot, pieces: readonly Piece[]): void {
    let at = slot.offset;
    for (const piece of pieces) {
      const last = this.packed.at(-1);
      const isInBlock = last?.first.pack === piece.pack && last.first.block === piece.block;
      if (isInBlock && last.first.offset + last.length === piece.offset && last.at + last.length === at) {
        last.length += piece.length;
        last.slots.push(slot);
      } else this.packed.push({ at, length: piece.length, slots: [slot], first: piece });
      at += piece.length;
    }
  }

  async load(): Promise<Buffer> {
    this.placeSent();
    const all = Buffer.allocUnsafeSlow(this.sizeBytes);
    await eachOf([...this.packed, ...this.streamed], READS_PARALLEL, async (span) => {
      const { at, length } = span;
      const into = all.subarray(at, at + length);
      const filling =
        "first" in span ? this.packs.contents.piece({ ...span.first, length }, into) : fill(into, span.read(length));
      if ((await asHint(filling))?.length !== length) for (const slot of span.slots) slot.isLoaded = false;
    });
    return all;
  }

  private placeSent(): void {
    let open: { readonly offset: number; readonly span: Span } | undefined;
    for (const { slot, offset, sizeBytes } of this.sent.sort((left, right) => left.offset - right.offset)) {
      if (!open || offset > open.offset + open.span.length + GAP_BYTES_MAX) {
        const read = (length: number) => this.sources.read({ offset, sizeBytes: length });
        const span = { at: this.sizeBytes, length: 0, slots: [], read };
        this.streamed.push(span);
        open = { offset, span };
      }
      const { span } = open;
      slot.offset = span.at + offset - open.offset;
      span.slots.push(slot);
      span.length = Math.max(span.length, offset - open.offset + sizeBytes);
      this.sizeBytes = span.at + span.length;
    }
  }
}

/** Returns the part of `into` that the chunks have filled. */
async function fill(into: Buffer, chunks: ByteChunks): Promise<Buffer> {
  let filledBytes = 0;
  for await (const chunk of chunks) {
    into.set(chunk, filledBytes);
    filledBytes += chunk.length;
  }
  return into.subarray(0, filledBytes);
}
