/** A content as text. */
export interface Text {
  readonly text: string;
  readonly encoding: "UTF-8" | "UTF-16LE" | "UTF-16BE";
}

/**
 * Decodes UTF-8, or UTF-16 that has a byte-order mark (BOM). Returns undefined for anything else, since guessing a code
 * page could show the wrong letters. A UTF-8 BOM stays in the text, so that `patch` can apply the diff to the file.
 */
export function textOf(bytes: Uint8Array): Text | undefined {
  const mark = ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  const encoding = mark === 0xfffe ? "UTF-16LE" : mark === 0xfeff ? "UTF-16BE" : "UTF-8";
  try {
    const text = new TextDecoder(encoding, { fatal: true, ignoreBOM: encoding === "UTF-8" }).decode(bytes);
    return text.includes("\0") ? undefined : { text, encoding };
  } catch {
    return undefined;
  }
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

/**
 * Notes on differences that are invisible in a diff, such as the encoding. Call it only if the two sides' bytes differ.
 */
export function notesOn(base: Text, target: Text): string[] {
  const encodings = [...new Set([base, target].filter(({ text }) => text !== "").map(({ encoding }) => encoding))];
  const notes: string[] = [];
  if (encodings.length > 1) notes.push(`The encoding changed from ${base.encoding} to ${target.encoding}.`);
  else if (encodings[0]?.startsWith("UTF-16")) notes.push(`The file is in ${encodings[0]}; the diff is in UTF-8.`);
  if (withoutMark(base.text) === withoutMark(target.text))
    notes.push(encodings.length > 1 ? "The text is the same." : "Only the byte-order mark differs.");
  else if (differInEndingsOnly(withoutMark(base.text), withoutMark(target.text)))
    notes.push("Only the line endings differ.");
  return notes;
}
