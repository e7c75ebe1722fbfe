import type { Edit } from "@safefile/client";
import { CliError } from "../failure.js";

export interface Replacement {
  readonly oldText: string;
  readonly newText: string;
}

/** Turns replacements of text into edits of bytes. Throws unless each matches exactly one place of its own. */
export function editsOf(text: string, replacements: readonly Replacement[]): Edit[] {
  const bytes = Buffer.from(text);
  // Models write "\n". A file whose lines all end in CRLF keeps them.
  const isCrlf = text.includes("\r\n") && !/(?<!\r)\n/.test(text);
  const encoded = (piece: string) => Buffer.from(isCrlf ? piece.replace(/\r?\n/g, "\r\n") : piece);
  const edits = replacements.map(({ oldText, newText }, index) => {
    const old = encoded(oldText);
    const offset = bytes.indexOf(old);
    if (offset < 0) throw refusal(index, "is not in the file", "read it again, and copy the text exactly");
    if (bytes.includes(old, offset + 1))
      throw refusal(index, "is in the file more than once", "add the lines around it");
    return { index, offset, length: old.length, data: encoded(newText) };
  });
  edits.sort((left, right) => left.offset - right.offset);
  let end = 0;
  for (const { index, offset, length } of edits) {
    if (offset < end) throw refusal(index, "overlaps another edit", "join the two");
    end = offset + length;
  }
  return edits;
}

const refusal = (index: number, problem: string, advice: string): CliError =>
  new CliError(`edits[${index}].oldText ${problem}. Nothing was changed; ${advice}.`);
