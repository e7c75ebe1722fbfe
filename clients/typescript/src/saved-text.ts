/** Text as editors save it: in UTF-8 or UTF-16, with or without a byte-order mark, with any line ends. */

/** The file is not valid text. The message says where, and how to save it. */
export class TextError extends Error {
  constructor(
    /** 0 when the problem is not in one particular line. */
    readonly line: number,
    message: string,
  ) {
    super(message);
  }

  /** The message with its line. */
  get placed(): string {
    return this.line > 0 ? `line ${this.line}: ${this.message}` : this.message;
  }
}

const UTF8 = "save the file as UTF-8";

/** Decodes a file and turns all line ends into line feeds, which every parser accepts. Throws TextError. */
export function textOf(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    if (encoding === "utf-8") throw notUtf8(bytes);
    throw new TextError(0, `it begins like ${encoding.toUpperCase()} and does not go on like it: ${UTF8}`);
  }
  const lines = text.replace(/\r\n?/g, "\n");
  const zero = lines.indexOf("\0");
  if (zero >= 0) throw new TextError(lineAt(lines, zero), `there is a zero byte, so this is no text: ${UTF8}`);
  return lines;
}

/**
 * Finds the encoding by the byte-order mark. Without one, a zero byte beside the first character means UTF-16, because
 * YAML and JSON begin with an ASCII character.
 */
function encodingOf([first, second, third, fourth]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  const isUtf32 = third === 0 && fourth === 0 && ((first === 0xff && second === 0xfe) || second === 0);
  if (isUtf32 || (first === 0 && second === 0)) throw new TextError(0, `it is in UTF-32: ${UTF8}`);
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== undefined)) return "utf-16be";
  return "utf-8";
}

function notUtf8(bytes: Uint8Array): TextError {
  // Binary search for the longest prefix that is valid UTF-8.
  let good = 0;
  let bad = bytes.length;
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    if (beginningOf(bytes, middle) === undefined) bad = middle;
    else good = middle;
  }
  const before = (beginningOf(bytes, good) ?? "").replace(/\r\n?/g, "\n");
  // `beginningOf` omits an incomplete last character, so `at` is the offset at which the invalid sequence begins.
  const at = Buffer.byteLength(beginningOf(bytes, good) ?? "") + (hasMark(bytes) ? 3 : 0);
  const byte = bytes[at] ?? 0;
  const column = before.length - before.lastIndexOf("\n");
  const meant = new TextDecoder("windows-1252").decode(Uint8Array.of(byte));
  return new TextError(
    lineAt(before, before.length),
    `column ${column} holds byte 0x${byte.toString(16).toUpperCase()}, which is no UTF-8 (in Windows-1252 it is "${meant}"): ${UTF8}, in an editor or by \`iconv -f WINDOWS-1252 -t UTF-8\``,
  );
}

const hasMark = ([first, second, third]: Uint8Array): boolean => first === 0xef && second === 0xbb && third === 0xbf;

/** Decodes the whole characters in the first `length` bytes; undefined when these are not valid UTF-8. */
function beginningOf(bytes: Uint8Array, length: number): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes.subarray(0, length), { stream: true });
  } catch {
    return undefined;
  }
}

const lineAt = (text: string, position: number): number => text.slice(0, position).split("\n").length;

/** Characters that look like spaces but are none for YAML. They come with text copied from web pages. */
export const FALSE_BLANK = /[\u00a0\u2000-\u200b\u202f\u3000]/;

/** A hint to append to a YAML error. Empty unless the text has a `FALSE_BLANK` character outside comments. */
export function falseBlankAdvice(text: string): string {
  const line = text.split("\n").findIndex((each) => FALSE_BLANK.test(each.replace(/(^|[ \t])#.*/, ""))) + 1;
  return line > 0 ? ` (line ${line} has a no-break space, or one like it: type an ordinary one)` : "";
}
