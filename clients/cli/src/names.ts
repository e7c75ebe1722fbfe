import { shownName } from "@safefile/client/internal/paths/shown-name";

export * from "@safefile/client/internal/paths/shown-name";

/**
 * Characters that control a terminal or reorder its text. Zero-width joiners are allowed, as ordinary words have them.
 */
const ACTIVE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}\ufeff]/u;
const EACH_ACTIVE = new RegExp(ACTIVE, "gu");

/** Makes any text safe to print as one line. Each word with such a control character is quoted and escaped. */
export function shownLine(text: string): string {
  return ACTIVE.test(text) ? text.replace(/[^ ]+/g, (word) => (ACTIVE.test(word) ? shownName(word) : word)) : text;
}

/** JSON with all terminal control characters escaped. JSON.stringify escapes only those of ASCII. */
export function shownJson(document: object | string, indent?: number): string {
  const escapeOf = (character: string) => (character === "\n" ? character : `\\u${codeOf(character)}`);
  return JSON.stringify(document, null, indent).replace(EACH_ACTIVE, escapeOf);
}

/** Makes file content safe for a terminal. Line feeds and tabs are kept. */
export function shownContent(text: string): string {
  return text.replace(EACH_ACTIVE, (character) => {
    const code = character.charCodeAt(0);
    if (character === "\n" || character === "\t") return character;
    return code < 0x20 ? `^${String.fromCharCode(code + 0x40)}` : `<U+${codeOf(character).toUpperCase()}>`;
  });
}

const codeOf = (character: string): string => character.charCodeAt(0).toString(16).padStart(4, "0");
