import { pipeline } from "node:stream";
import { createDeflate } from "node:zlib";

/** The digits of git's base 85, which are not those of Ascii85 or Z85. */
const DIGITS = Buffer.from("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz!#$%&()*+-;<=>?@^_`{|}~");
/**
 * The most data bytes that one line encodes. Its first character gives the count: A to Z for 1 to 26, a to z for 27 to
 * 52.
 */
const LINE_BYTES = 52;
const LINE_CHARACTERS = 2 + (5 * LINE_BYTES) / 4;

/** One hunk of a binary patch of git: a whole content, deflated. It yields whole lines. */
export async function* literalHunk(
  sizeBytes: number,
  bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Buffer> {
  yield Buffer.from(`literal ${sizeBytes}\n`);
  let rest: Buffer = Buffer.alloc(0);
  // The callback can ignore errors: if `bytes` fails, `pipeline` destroys the deflate stream, and this loop throws.
  for await (const deflated of pipeline(bytes, createDeflate({ chunkSize: 64 * 1024 }), () => undefined)) {
    const all = Buffer.concat([rest, deflated]);
    const end = all.length - (all.length % LINE_BYTES);
    rest = all.subarray(end);
    yield linesOf(all.subarray(0, end));
  }
  yield Buffer.concat([linesOf(rest), Buffer.from("\n")]);
}

function linesOf(bytes: Buffer): Buffer {
  const text = Buffer.allocUnsafe(Math.ceil(bytes.length / LINE_BYTES) * LINE_CHARACTERS);
  let end = 0;
  for (let from = 0; from < bytes.length; from += LINE_BYTES) {
    const length = Math.min(LINE_BYTES, bytes.length - from);
    text[end++] = DIGITS[9 + length]!;
    for (let at = from; at < from + length; at += 4, end += 5) {
      let value = 0;
      for (let byte = at; byte < at + 4; byte++) value = value * 256 + (bytes[byte] ?? 0);
      for (let digit = 4; digit >= 0; digit--, value = Math.floor(value / 85)) text[end + digit] = DIGITS[value % 85]!;
    }
    text[end++] = 0x0a;
  }
  return text.subarray(0, end);
}
