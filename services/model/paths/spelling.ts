/**
 * The *spelling* of a file name is its canonical, escaped form in a path. Each Linux name has exactly one (I13,
 * docs/reference/names.md). A name of visible characters in UTF-8 and NFC needs no escapes. Otherwise, the offending
 * bytes are written in hexadecimal between two U+FFFD: `caf�E9�.txt`. Versions without escapes refused that character,
 * so no existing path has changed its meaning.
 *
 * A *raw text* holds arbitrary bytes in a string: each byte that is not valid UTF-8 becomes one of the lone surrogates
 * U+DC80 to U+DCFF, as in Python's PEP 383.
 */
import { isUtf8 } from "node:buffer";
import { withoutMeantJoiners } from "./joiners.js";

/** Linux allows no longer names (NAME_MAX). */
export const NAME_BYTES_MAX = 255;

const MARK = "\ufffd";
/**
 * The characters that need an escape: control characters, U+FFFD itself, and invisible characters, which make different
 * names look alike. NUL is omitted, because no file name contains it.
 */
const UNSEEN = "\\x01-\\x1f\\x7f-\\x9f\\xad\\u061c\\ufffd\\u200b-\\u200f\\u2028-\\u202e\\u2060-\\u206f\\ufeff";
/**
 * The combining characters that NFD produces for European, Arabic, Korean and Japanese letters. Escaping only these
 * keeps the rest of a decomposed name readable. Stored paths depend on this list: never change it.
 */
const SPLIT_OFF = "\\u0300-\\u036f\\u0653-\\u0655\\u1160-\\u11ff\\u3099\\u309a";

const REFUSED = new RegExp(`[\\0${UNSEEN}]|\\p{Surrogate}`, "u");
const FEW = new RegExp(`(?:[${UNSEEN}]|[${SPLIT_OFF}])+`, "gu");
const ALL = /[^\0 -~]+/g;
/**
 * Matches one escape. It accepts no printable ASCII bytes, so an escape cannot smuggle `/`, `..` or `.safefile` past
 * the validation of a path (I12).
 */
const ESCAPE = /\ufffd((?:0[1-9A-F]|[189A-F][0-9A-F]|7F)+)\ufffd/g;
const STRAY = /([\udc80-\udcff])/u;
const STRAY_FIRST = 0xdc00;

/** The index of the first character that may not appear unescaped; -1 if there is none. */
export const firstRefusedIn = (text: string): number => withoutMeantJoiners(text).search(REFUSED);

/** Whether `path` contains an escape mark. */
export const hasEscapes = (path: string): boolean => path.includes(MARK);

/** The spelling of a name or a path, given by its bytes or as a raw text. */
export function spelled(raw: Uint8Array | string): string {
  const text = typeof raw === "string" ? raw : rawTextOf(raw);
  return /^[ -~]*$/.test(text) ? text : text.split("/").map(spelledName).join("/");
}

/**
 * The name of an extended attribute as text, from which `bytesOfSpelling` gets its bytes back. Records hold names in
 * UTF-8 as they are, in any normal form. So only other names are spelled, and those that would read as a spelling.
 */
export function xattrNameOf(bytes: Uint8Array): string {
  const text = rawTextOf(bytes);
  return text.isWellFormed() && unspelled(text) === text ? text : text.replace(ALL, escaped);
}

function spelledName(raw: string): string {
  const name = raw.isWellFormed() ? raw : rawTextOf(bytesOfRawText(raw));
  // Do not normalize an overlong name. It is invalid anyway, and a million combining marks would take minutes.
  if (name.length > NAME_BYTES_MAX || !name.isWellFormed()) return name.replace(ALL, escaped);
  if (firstRefusedIn(name) < 0 && isComposed(name)) return name;
  const readable = name.replace(FEW, escaped);
  return isComposed(readable) ? readable : name.replace(ALL, escaped);
}

const isComposed = (text: string): boolean => text.normalize("NFC") === text;
const escaped = (run: string): string => MARK + bytesOfRawText(run).toString("hex").toUpperCase() + MARK;

/** The raw text that a spelling stands for. */
export const unspelled = (path: string): string =>
  hasEscapes(path) ? path.replace(ESCAPE, (_, hex: string) => rawTextOf(Buffer.from(hex, "hex"))) : path;

/** The bytes that a name or a path has on the disk. */
export const bytesOfSpelling = (path: string): Buffer => bytesOfRawText(unspelled(path));

/** Unescapes a path and converts it to NFC. Globs and rules match against this, so they cover all normal forms. */
export const comparable = (path: string): string => (hasEscapes(path) ? unspelled(path).normalize("NFC") : path);

export function rawTextOf(from: Uint8Array): string {
  const bytes = Buffer.from(from.buffer, from.byteOffset, from.length);
  if (isUtf8(bytes)) return bytes.toString();
  let text = "";
  for (let at = 0; at < bytes.length; ) {
    const first = bytes[at] as number;
    const end = at + (first < 0xc2 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);
    const isCharacter = first < 0x80 || isUtf8(bytes.subarray(at, end));
    text += isCharacter ? bytes.toString("utf8", at, end) : String.fromCharCode(STRAY_FIRST + first);
    at = isCharacter ? end : at + 1;
  }
  return text;
}

export function bytesOfRawText(text: string): Buffer {
  if (text.isWellFormed()) return Buffer.from(text);
  const parts = text.split(STRAY);
  return Buffer.concat(
    parts.map((part, at) => (at % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) - STRAY_FIRST))),
  );
}
