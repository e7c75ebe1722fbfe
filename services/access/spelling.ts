/** Letters, marks, digits, punctuation and symbols, with single spaces between them. */
const VISIBLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S}]+(?: [\p{L}\p{M}\p{N}\p{P}\p{S}]+)*$/u;
/** Characters that most programs do not show, among them letters and marks. */
const INVISIBLE = /\p{Default_Ignorable_Code_Point}/u;
const CHARS_MAX = 255;

/**
 * Whether two names that look the same are the same: composed characters (NFC), and none that cannot be seen. Others are
 * refused and not corrected, because two subjects of an issuer could then become one identity.
 */
export const isInOneSpelling = (name: string): boolean =>
  name.length <= CHARS_MAX && name === name.normalize("NFC") && VISIBLE.test(name) && !INVISIBLE.test(name);

/** The name as a person would type it who sees it. */
export const tidied = (name: string): string =>
  name.replace(new RegExp(INVISIBLE, "gu"), "").replace(/\s+/gu, " ").trim().normalize("NFC");
