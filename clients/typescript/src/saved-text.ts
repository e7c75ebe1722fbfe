/** Text as editors save it: in UTF-8, with or without a byte-order mark, with any line ends. */
import { isUtf8 } from "node:buffer";

/** A mistake in a text file. */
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

/** Decodes a file and turns all line ends into line feeds, which every parser accepts. Throws TextError. */
export function textOf(bytes: Uint8Array): string {
  // Zero bytes are valid UTF-8, but mean another encoding, such as UTF-16 without a byte-order mark.
  if (!isUtf8(bytes) || bytes.includes(0)) throw new TextError(0, "it is not text in UTF-8: save the file as UTF-8");
  return new TextDecoder().decode(bytes).replace(/\r\n?/g, "\n");
}

/** Characters that look like spaces but are none for YAML. They come with text copied from web pages. */
export const FALSE_BLANK = /[\u00a0\u2000-\u200b\u202f\u3000]/;

/** A hint to append to a YAML error. Empty unless the text has a `FALSE_BLANK` character outside comments. */
export function falseBlankAdvice(text: string): string {
  const line = text.split("\n").findIndex((each) => FALSE_BLANK.test(each.replace(/(^|[ \t])#.*/, ""))) + 1;
  return line > 0 ? ` (line ${line} has a no-break space, or one like it: type an ordinary one)` : "";
}
