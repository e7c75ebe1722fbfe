import { Readable } from "node:stream";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { Header } from "tar";
import { ByteReader } from "./byte-reader.js";
import { ArchiveInvalidError } from "./errors.js";
import { BLOCK_BYTES } from "./pax.js";

const CHUNK_BYTES = 256 * 1024;
/** Formats by their first bytes. */
const FORMATS = [
  { name: "gzip", start: "1f8b", open: createGunzip },
  { name: "zstd", start: "28b52ffd", open: createZstdDecompress },
  { name: "xz", start: "fd377a585a00", advice: "pipe it through `xz -d`" },
  { name: "bzip2", start: "425a68", advice: "pipe it through `bzip2 -d`" },
  { name: "zip", start: "504b0304", advice: "unpack it, and use `safefile put -r`" },
  { name: "7z", start: "377abcaf271c", advice: "unpack it, and use `safefile put -r`" },
];

/** Yields the tar archive in `chunks`, decompressed where needed. Reads `chunks` to their end. */
export async function* decompressed(chunks: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(chunks);
  const first = await reader.read(BLOCK_BYTES);
  let failure: unknown;
  async function* all(): AsyncGenerator<Uint8Array> {
    yield first;
    yield* reader.pieces();
  }
  // A plain archive begins with a name, which may look like any of the marks.
  const isPlain = first.length === BLOCK_BYTES && new Header(first).cksumValid;
  const format = isPlain ? undefined : FORMATS.find(({ start }) => first.toString("hex", 0, 8).startsWith(start));
  if (!format) return yield* all();
  if (!format.open) throw new ArchiveInvalidError(`is in the ${format.name} format, not tar`, format.advice);
  const output = format.open({ chunkSize: CHUNK_BYTES });
  const input = Readable.from(all(), { objectMode: false }).on("error", (error) => {
    failure = error;
    output.destroy(error);
  });
  try {
    yield* input.pipe(output);
    // A decompressor may end before its input does, as at the zeros with which some programs fill the last block.
    if (!input.readableEnded) for await (const _ of input.unpipe());
  } catch (error) {
    throw failure ?? new ArchiveInvalidError(`is damaged or cut off (${format.name}: ${(error as Error).message})`);
  } finally {
    input.destroy();
  }
}
