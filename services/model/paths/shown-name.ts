import { bytesOfRawText } from "./spelling.js";

/**
 * What a terminal would act on or a person could not see: controls, invisible characters, line ends, lone surrogates.
 */
const UNSEEN = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/u;
/**
 * A combining mark, as in the NFD names that macOS writes. It is escaped if the name is not in NFC, so that the name
 * can be told from its NFC form.
 */
const MARK = /\p{Mn}/u;
/** A word that needs no shell quoting. It must not begin with "=", because zsh would expand it. */
const PLAIN_WORD = /^(?!=)[\p{L}\p{N}\p{M}_./:=@%+,-]+$/u;

/** Converts a local path for node:fs. Lone surrogates in the string stand for bytes that are not UTF-8. */
export const onDisk = (local: string): string | Buffer => (local.isWellFormed() ? local : bytesOfRawText(local));

/** The text of a name. Undefined when its bytes are not UTF-8. */
export function textOfName(name: Uint8Array): string | undefined {
  const text = Buffer.from(name).toString();
  return Buffer.from(text).equals(name) ? text : undefined;
}

/**
 * Formats a file name for display. An ordinary name is unchanged. A name with invisible characters or invalid UTF-8 is
 * shown as `$'caf\xe9'`. That form is safe for a terminal, and bash, zsh and ksh read it as the exact name.
 */
export function shownName(name: Uint8Array | string): string {
  const bytes = typeof name === "string" ? bytesOfRawText(name) : Buffer.from(name);
  const text = textOfName(bytes);
  if (text === undefined) return `$'${[...bytes].map(byteShown).join("")}'`;
  const isOther = text.normalize("NFC") !== text;
  const isHidden = (character: string) => UNSEEN.test(character) || (isOther && MARK.test(character));
  const characters = [...text];
  return characters.some(isHidden) ? escaped(characters, isHidden) : text;
}

function escaped(characters: readonly string[], isHidden: (character: string) => boolean): string {
  const shown = characters.map((character) => {
    if (isHidden(character)) return [...bytesOfRawText(character)].map(hexOf).join("");
    return character === "'" || character === "\\" ? `\\${character}` : character;
  });
  return `$'${shown.join("")}'`;
}

/** Quotes a word for a command line that people copy. */
export function shellWord(text: string): string {
  // Escape backquotes: messages enclose proposed commands in them, and a shell treats them specially.
  if (text.includes("`")) return escaped([...text], (character) => character === "`" || UNSEEN.test(character));
  const shown = shownName(text);
  if (shown !== text || PLAIN_WORD.test(text)) return shown;
  return `'${text.replaceAll("'", "'\\''")}'`;
}

function byteShown(byte: number): string {
  if (byte === 0x27 || byte === 0x5c) return `\\${String.fromCharCode(byte)}`;
  return byte < 0x20 || byte > 0x7e ? hexOf(byte) : String.fromCharCode(byte);
}

const hexOf = (byte: number): string => `\\x${byte.toString(16).padStart(2, "0")}`;
