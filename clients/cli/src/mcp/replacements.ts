import type { Edit } from "@safefile/client";
import { CliError } from "../failure.js";
import { LineEnds } from "./line-ends.js";

export interface Replacement {
  readonly oldText: string;
  readonly newText: string;
}

/** Converts text replacements into byte edits. Throws unless each matches exactly once and overlaps no other. */
export function editsOf(text: string, replacements: readonly Replacement[]): Edit[] {
  const ends = new LineEnds(text);
  const edits = replacements.map(({ oldText, newText }, index) => {
    const [range, another] = rangesOf(oldText, text, ends);
    if (!range) throw refusal(index, "is not in the file", "read it again, and copy the text exactly");
    if (another) throw refusal(index, "is in the file more than once", "add the lines around it");
    const old = text.slice(...range);
    const fitted = ends.fitted(newText, ...range);
    // If `oldText` matches exactly and `newText` differs from it only in line endings, the agent intends to convert
    // them. So `newText` is then used as given.
    const data = Buffer.from(old === oldText && fitted === old ? newText : fitted);
    return { index, offset: Buffer.byteLength(text.slice(0, range[0])), length: Buffer.byteLength(old), data };
  });
  edits.sort((left, right) => left.offset - right.offset);
  let end = 0;
  for (const { index, offset, length } of edits) {
    if (offset < end) throw refusal(index, "overlaps another edit", "join the two");
    end = offset + length;
  }
  return edits;
}

type Range = readonly [start: number, end: number];

/**
 * Finds up to two occurrences of `piece` in `text`; two suffice to show that it is ambiguous. Line endings are ignored
 * at first. If that gives no unique match and `piece` has a CR, exact matches are used if there are any.
 */
function rangesOf(piece: string, text: string, ends: LineEnds): Range[] {
  const plain = firstTwo(ends.plainOf(piece), ends.plain);
  const exact = plain.length !== 1 && piece.includes("\r") ? firstTwo(piece, text) : [];
  return exact.length > 0 ? exact : plain.map(([start, end]) => [ends.indexOf(start), ends.indexOf(end)]);
}

function firstTwo(piece: string, text: string): Range[] {
  const first = text.indexOf(piece);
  return [first, text.indexOf(piece, first + 1)].filter((at) => at >= 0).map((at) => [at, at + piece.length]);
}

const refusal = (index: number, problem: string, advice: string): CliError =>
  new CliError(`edits[${index}].oldText ${problem}. Nothing was changed; ${advice}.`);
