import { ChunkSize } from "../../memory/chunk-size.js";
import { eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { lengthOf } from "../../model/delta.js";
import { spend } from "../../model/spent-buffers.js";
import { objectNameOf } from "../../storage/objects/store.js";
import { unless, type Volume } from "../../volume/volume.js";
import { AHEAD_BYTES, ContentBlocks, type PieceCopy } from "./content-blocks.js";
import { DigestCheck } from "./digest-check.js";
import { PackDamagedError, type PackRef, type Piece } from "./pack.js";
import type { PackFile } from "./pack-file.js";

/** How many blocks `readAll` reads at once. On a network volume, each costs round trips. */
const BLOCKS_PARALLEL = 4;

/**
 * Reads a packed content by concatenating its "pieces", which are byte ranges in pack blocks or in separate object
 * files. Throws the same errors as `Packs`.
 */
export class ContentReader {
  private readonly blocks = new ContentBlocks();

  constructor(private readonly packs: { readonly volume: Volume; file(ref: PackRef): Promise<PackFile> }) {}

  clear(): void {
    this.blocks.clear();
  }

  /**
   * Yields up to `limit` bytes of a content from `offset`, each part in its own buffer. Every block is verified before
   * use. `digest` checks the SHA-256 of the whole content before the last part is yielded. By default, that check is
   * made only if the whole content is read.
   */
  async *read(
    content: { readonly sha256?: Uint8Array; readonly sizeBytes: number },
    pieces: readonly Piece[],
    offset = 0,
    limit = Number.POSITIVE_INFINITY,
    { digest } = { digest: DigestCheck.of(content, offset, offset + limit) },
  ): AsyncGenerator<Uint8Array> {
    const { sha256, sizeBytes } = content;
    const mismatch = () => new PackDamagedError(pieces[0]?.pack.name ?? "", 0, "a content does not match its digest");
    if (lengthOf(pieces) !== sizeBytes) throw mismatch();
    const end = Math.min(sizeBytes, offset + limit);
    if (!digest && pieces.some(({ object }) => object))
      for (const piece of new Map(pieces.flatMap((each) => (each.object ? [[each.object, each]] : []))).values())
        await this.checkLoose(piece, piece.deltaBase ?? { sha256: sha256!, sizeBytes });
    let index = 0;
    let pieceAt = 0;
    using size = new ChunkSize();
    for (let position = offset; position < end; ) {
      const readsAhead = end - offset === sizeBytes || end - position > AHEAD_BYTES;
      const part = Buffer.allocUnsafeSlow(size.next(end - position));
      spend(part.length);
      for (let filled = 0; filled < part.length; ) {
        while (pieceAt + pieces[index]!.length <= position + filled) pieceAt += pieces[index++]!.length;
        const piece = pieces[index]!;
        const at = position + filled - pieceAt;
        filled += piece.object
          ? await readLoose(this.packs.volume, piece, at, part.subarray(filled))
          : await this.blocks.copy(await this.packs.file(piece.pack), piece, at, part.subarray(filled), readsAhead);
      }
      position += part.length;
      if (position < end) digest?.add(part);
      else if (digest && !digest.matchesWith(part)) throw mismatch();
      yield part;
    }
  }

  /**
   * Reads contents that lie in blocks into one new buffer, and each of their blocks once. Blocks are verified, but not
   * the digests of the contents. A content that cannot be read is undefined, and `read` tells why.
   */
  async readAll(contents: readonly (readonly Piece[] | undefined)[]): Promise<(Buffer | undefined)[]> {
    const all = Buffer.allocUnsafeSlow(contents.reduce((sum, pieces = []) => sum + lengthOf(pieces), 0));
    const copies: (PieceCopy & { readonly index: number })[] = [];
    let end = 0;
    const read = contents.map((pieces, index) => {
      const start = end;
      for (const piece of pieces ?? []) {
        copies.push({ piece, at: 0, into: all.subarray(end, end + piece.length), index });
        end += piece.length;
      }
      return pieces && all.subarray(start, end);
    });
    const byBlock = Map.groupBy(copies, ({ piece }) => `${piece.pack.name}/${piece.block}`);
    await eachOf(byBlock.values(), BLOCKS_PARALLEL, async (some) => {
      const copying = this.packs.file(some[0]!.piece.pack).then((file) => this.blocks.copyAll(file, some));
      if (!(await asHint(copying.then(() => true)))) for (const { index } of some) read[index] = undefined;
    });
    return read;
  }

  /**
   * Verifies a "loose" content, which is stored in an object file, by reading all of it. Such a content has no block
   * digests, so a partial read cannot be verified in any other way.
   */
  async checkLoose(piece: Omit<Piece, "offset" | "length">, content: NonNullable<Piece["deltaBase"]>): Promise<void> {
    for await (const _part of this.read(content, [{ ...piece, offset: 0, length: content.sizeBytes }]));
  }

  /** Copies a piece that lies in a block, as far as `into` has room. Returns the copy. */
  async piece(piece: Piece, into: Buffer = Buffer.allocUnsafe(piece.length)): Promise<Buffer> {
    return into.subarray(0, await this.blocks.copy(await this.packs.file(piece.pack), piece, 0, into));
  }
}

/** Reads a piece that lies in an object, from its byte `at` on, as far as `into` has room. Returns how many bytes. */
async function readLoose(volume: Volume, piece: Piece, at: number, into: Uint8Array): Promise<number> {
  const name = objectNameOf(piece.object ?? "");
  const wanted = into.subarray(0, piece.length - at);
  const read = async (): Promise<number> => {
    await using handle = await volume.openRead(volume.control(name));
    return await handle.read(wanted, piece.offset + at);
  };
  if ((await unless(["ENOENT"], read())) === wanted.length) return wanted.length;
  throw new PackDamagedError(piece.pack.name, 0, `a content that it has left in ${name} is missing or cut short`);
}
