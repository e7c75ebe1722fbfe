/**
 * The one spelling that each name of Linux has in a path (I13, docs/change.md). A name in UTF-8 and NFC, of characters
 * that one can see, is its own spelling. In any other name, the bytes that make it so stand in hexadecimal between two
 * U+FFFD: `caf�E9�.txt`. No version before has accepted that character, so no path has changed its meaning.
 *
 * A *raw text* holds any bytes in a string: a byte that is no part of UTF-8 is one of the lone surrogates U+DC80 to
 * U+DCFF, as in Python's PEP 383.
 */
import { isUtf8 } from "node:buffer";
import { withoutMeantJoiners } from "./joiners.js";

/** Linux allows no longer names (NAME_MAX). */
export const NAME_BYTES_MAX = 255;

const MARK = "\ufffd";
/** Control characters but NUL, which no name has; the mark; and invisible characters, which make names look alike. */
const UNSEEN = "\\x01-\\x1f\\x7f-\\x9f\\xad\\u061c\\ufffd\\u200b-\\u200f\\u2028-\\u202e\\u2060-\\u206f\\ufeff";
/** What NFD splits off the letters of Europe, of Arabic, Korean and Japanese. Stored paths depend on this list: never change it. */
const SPLIT_OFF = "\\u0300-\\u036f\\u0653-\\u0655\\u1160-\\u11ff\\u3099\\u309a";

const REFUSED = new RegExp(`[\\0${UNSEEN}]|\\p{Surrogate}`, "u");
const FEW = new RegExp(`(?:[${UNSEEN}]|[${SPLIT_OFF}])+`, "gu");
const ALL = /[^\0 -~]+/g;
/** It has no printable byte of ASCII. So no text, however it is spelled, stands for `/`, `..` or `.safefile` (I12). */
const ESCAPE = /\ufffd((?:0[1-9A-F]|[189A-F][0-9A-F]|7F)+)\ufffd/g;
const STRAY = /([\udc80-\udcff])/u;
const STRAY_FIRST = 0xdc00;

/** Where a text has the first character that no name has as itself; -1 for nowhere. */
export const firstRefusedIn = (text: string): number => withoutMeantJoiners(text).search(REFUSED);

/** Whether a name in `path` is not its own spelling. */
export const hasEscapes = (path: string): boolean => path.includes(MARK);

/** The spelling of a name or a path, given by its bytes or as a raw text. */
export function spelled(raw: Uint8Array | string): string {
  const text = typeof raw === "string" ? raw : rawTextOf(raw);
  return /^[ -~]*$/.test(text) ? text : text.split("/").map(spelledName).join("/");
}

function spelledName(raw: string): string {
  const name = raw.isWellFormed() ? raw : rawTextOf(bytesOfRawText(raw));
  // No path takes a longer name, and to normalize a million combining marks takes minutes.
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

/** The same text for all normal forms of a path. Globs and rules are compared with it. */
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
