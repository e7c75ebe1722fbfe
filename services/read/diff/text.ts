import { isUtf8 } from "node:buffer";

/**
 * Decodes UTF-8 without zero bytes. Returns undefined for anything else, since guessing an encoding could show the
 * wrong letters. A byte-order mark stays in the text, so that `patch` can apply the diff to the file.
 */
export function textOf(bytes: Uint8Array): string | undefined {
  if (!isUtf8(bytes) || bytes.includes(0)) return undefined;
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

const withoutMark = (text: string): string => text.replace(/^\ufeff/, "");

/**
 * Whether the texts are equal except for their line endings. It compares character by character, because normalizing
 * millions of line endings with `replace` would take many times the text's size in memory.
 */
function differInEndingsOnly(base: string, target: string): boolean {
  const letterAt = (text: string, at: number) => (text[at] === "\r" ? "\n" : text[at]);
  const next = (text: string, at: number): number => at + (text[at] === "\r" && text[at + 1] === "\n" ? 2 : 1);
  let left = 0;
  let right = 0;
  while (left < base.length && letterAt(base, left) === letterAt(target, right)) {
    left = next(base, left);
    right = next(target, right);
  }
  return left === base.length && right === target.length;
}

/** Notes on differences that are invisible in a diff. Call it only if the two sides' bytes differ. */
export function notesOn(base: string, target: string): string[] {
  if (withoutMark(base) === withoutMark(target)) return ["Only the byte-order mark differs."];
  return differInEndingsOnly(withoutMark(base), withoutMark(target)) ? ["Only the line endings differ."] : [];
}
