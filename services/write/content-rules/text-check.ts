import { isUtf8 } from "node:buffer";
import type { Violation } from "../../errors/index.js";

const LINE_FEED = 0x0a;

/** Checks that a content is text in UTF-8, chunk by chunk. A chunk may end within a character. */
export class TextCheck {
  private line = 1;
  private offset = 0;
  /** The trailing bytes of the previous chunk, held back because they may be an incomplete character. */
  private rest: Uint8Array = new Uint8Array();

  write(chunk: Uint8Array): Violation | undefined {
    const bytes = this.rest.length > 0 ? Buffer.concat([this.rest, chunk]) : chunk;
    const end = (bytes.at(-1) ?? 0) < 0x80 ? bytes.length : startOfCharacter(bytes, bytes.length - 1);
    this.rest = Uint8Array.from(bytes.subarray(end));
    return this.check(Buffer.from(bytes.buffer, bytes.byteOffset, end));
  }

  end(): Violation | undefined {
    return this.check(Buffer.from(this.rest));
  }

  private check(bytes: Buffer): Violation | undefined {
    const zero = bytes.indexOf(0);
    const good = Math.min(validBytesOf(bytes), zero < 0 ? bytes.length : zero);
    let { line } = this;
    for (let at = 0; at < good; at++) if (bytes[at] === LINE_FEED) line++;
    this.line = line;
    this.offset += good;
    const byte = bytes[good];
    return byte === undefined ? undefined : { check: "format", line, problem: problemOf(byte, this.offset) };
  }
}

function problemOf(byte: number, offset: number): string {
  if (offset === 0 && byte >= 0xfe) return "it is UTF-16 or no text at all, and must be text in UTF-8";
  // Zero bytes are rejected although they are valid UTF-8. Otherwise UTF-16 without a byte-order mark would often pass.
  if (byte === 0) return `the zero byte at offset ${offset} means UTF-16 or no text at all; it must be text in UTF-8`;
  return `byte 0x${byte.toString(16).toUpperCase()} at offset ${offset} is not valid UTF-8`;
}

/** Where the character begins to which the byte at `at` belongs; `at` when it belongs to none. */
function startOfCharacter(bytes: Uint8Array, at: number): number {
  for (let start = at; start >= 0 && start > at - 4; start--) if (((bytes[start] ?? 0) & 0xc0) !== 0x80) return start;
  return at;
}

/** How many bytes from the start are whole, valid characters. */
function validBytesOf(bytes: Buffer): number {
  if (isUtf8(bytes)) return bytes.length;
  // Decoding turns invalid bytes into U+FFFD. So after encoding again, the first byte that differs lies within the
  // first invalid character.
  const repaired = Buffer.from(bytes.toString());
  let same = 0;
  while (bytes[same] === repaired[same]) same++;
  return startOfCharacter(repaired, same);
}
