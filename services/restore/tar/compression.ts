import { createGunzip, createZstdDecompress, type Gunzip } from "node:zlib";
import { ByteReader } from "../../model/byte-reader.js";
import { BLOCK_BYTES } from "../../model/pax.js";
import { ArchiveInvalidError } from "./errors.js";
import { headerOf } from "./header.js";

const CHUNK_BYTES = 256 * 1024;
/** Formats by their first bytes. */
const FORMATS = [
  { name: "gzip", start: "1f8b", open: createGunzip },
  { name: "zstd", start: "28b52ffd", open: createZstdDecompress },
  // pzstd begins with a skippable frame.
  { name: "zstd", start: "502a4d18", open: createZstdDecompress },
  { name: "xz", start: "fd377a585a00", advice: "pipe it through `xz -d`" },
  { name: "bzip2", start: "425a68", advice: "pipe it through `bzip2 -d`" },
  { name: "zip", start: "504b0304", advice: "unpack it, and use `safefile put -r`" },
  { name: "7z", start: "377abcaf271c", advice: "unpack it, and use `safefile put -r`" },
];

/** Yields the tar archive in `chunks`, decompressed where needed. Reads `chunks` to their end. */
export async function* decompressed(chunks: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(chunks);
  const first = await reader.read(BLOCK_BYTES);
  reader.unread(first);
  // Check for a valid tar header first. A plain archive begins with a file name, which could match a magic number.
  const isPlain = headerOf(first) !== undefined;
  const format = isPlain ? undefined : FORMATS.find(({ start }) => first.toString("hex", 0, 8).startsWith(start));
  if (!format) return yield* reader.pieces();
  if (!format.open) throw new ArchiveInvalidError(`is in the ${format.name} format, not tar`, format.advice);
  // Loop with a new decompressor until the input ends. Node's decompressors stop after one zstd frame, and at the zero
  // padding that some programs append.
  do {
    const output = format.open({ chunkSize: CHUNK_BYTES });
    let failure: unknown;
    const fed = feed(output, reader).catch((error: Error) => {
      failure = error;
      output.destroy(error);
    });
    try {
      yield* output;
    } catch (error) {
      throw failure ?? refusalOf(format.name, error as NodeJS.ErrnoException);
    }
    await fed;
    if (failure) throw failure;
  } while (await skipZeros(reader));
}

function refusalOf(format: string, { code, message }: NodeJS.ErrnoException): ArchiveInvalidError {
  // The decoder takes windows up to 128 MiB, which bounds its memory.
  if (code === "ZSTD_error_frameParameter_windowTooLarge")
    return new ArchiveInvalidError("has a zstd window of over 128 MiB", "pipe it through `zstd -d --long=31`");
  return new ArchiveInvalidError(`is damaged or cut off (${format}: ${message})`);
}

/** Writes until the input ends, or the decompressor takes no more. */
async function feed(output: Gunzip, reader: ByteReader): Promise<void> {
  let fedBytes = 0;
  for await (const piece of reader.pieces()) {
    await new Promise((resolve) => output.write(piece, resolve));
    fedBytes += piece.length;
    if (output.bytesWritten < fedBytes) return reader.unread(piece.subarray(output.bytesWritten - fedBytes));
  }
  output.end();
}

/** Skips zero bytes. Returns false at the end of the input. */
async function skipZeros(reader: ByteReader): Promise<boolean> {
  for await (const piece of reader.pieces()) {
    const at = piece.findIndex((byte) => byte !== 0);
    if (at < 0) continue;
    reader.unread(piece.subarray(at));
    return true;
  }
  return false;
}
