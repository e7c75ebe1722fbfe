/** Letters, marks, digits, punctuation and symbols, with single spaces between them. */
const VISIBLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S}]+(?: [\p{L}\p{M}\p{N}\p{P}\p{S}]+)*$/u;
/** Characters that most programs do not display. Some count as letters or marks, so VISIBLE alone would accept them. */
const INVISIBLE = /\p{Default_Ignorable_Code_Point}/u;
const CHARS_MAX = 255;

/**
 * Whether a name is canonical: in NFC and without invisible characters. Other names are rejected, not normalized,
 * because normalizing could merge two subjects of an issuer into one identity.
 */
export const isInOneSpelling = (name: string): boolean =>
  name.length <= CHARS_MAX && name === name.normalize("NFC") && VISIBLE.test(name) && !INVISIBLE.test(name);

/** Normalizes a name: strips invisible characters, collapses whitespace, and converts to NFC. */
export const tidied = (name: string): string =>
  name.replace(new RegExp(INVISIBLE, "gu"), "").replace(/\s+/gu, " ").trim().normalize("NFC");
