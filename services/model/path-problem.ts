import { withoutMeantJoiners } from "./joiners.js";

/** Linux allows no longer names (NAME_MAX). */
const COMPONENT_BYTES_MAX = 255;
/** Leaves room for the root's own path below PATH_MAX (4,096). */
const PATH_BYTES_MAX = 2048;
const DEPTH_MAX = 64;

/** Names that Safefile, file systems and desktops need themselves: NFS silly renames, snapshots, trash cans. */
const RESERVED = /^(\.safefile.*|\.nfs.*|\.glusterfs|\.snapshot|\.snapshots|lost\+found|\.Trash.*)$/i;
export const isReserved = (name: string): boolean => RESERVED.test(name);
/** Control characters, lone surrogates, the replacement character, and invisible ones, which make names look alike. */
const FORBIDDEN =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it refuses
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\ufffd\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]|\p{Surrogate}/u;

/** Most paths match this. A short one that does is always valid, which saves the separate checks below. */
const PLAIN = /^[\w-][\w.-]*(?:\/[\w-][\w.-]*){0,63}$/;

/** Says what is wrong with a path; undefined for a valid one. Each file has exactly one valid spelling (I13). */
export function problemOfPath(path: string): string | undefined {
  if (path.length <= COMPONENT_BYTES_MAX && PLAIN.test(path)) return undefined;
  if (path === "") return "is empty";
  if (path.startsWith("/")) return "is absolute; give it relative to the volume's root";
  // Before all that reads it: to normalize a million combining marks takes minutes.
  if (path.length > PATH_BYTES_MAX) return `is longer than ${PATH_BYTES_MAX} bytes`;
  const at = withoutMeantJoiners(path).search(FORBIDDEN);
  if (at >= 0) return `has ${kindOf(codeAt(path, at))} ${unicodeOf(codeAt(path, at))} at position ${placeOf(path, at)}`;
  if (path.normalize("NFC") !== path) return `is not in Unicode normal form NFC: ${otherSpellingIn(path)}`;
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) return `is longer than ${PATH_BYTES_MAX} bytes`;
  const parts = path.split("/");
  if (parts.length > DEPTH_MAX) return `is deeper than ${DEPTH_MAX} directories`;
  for (const part of parts) {
    if (part === "") return "has an empty component (// or a / at the end)";
    if (part === "." || part === "..") return `has a component ${part}`;
    if (RESERVED.test(part)) return `has the reserved component ${part}`;
    if (Buffer.byteLength(part) > COMPONENT_BYTES_MAX) return `has a component over ${COMPONENT_BYTES_MAX} bytes`;
  }
  return undefined;
}

const codeAt = (text: string, at: number): number => text.codePointAt(at) ?? 0;
const unicodeOf = (code: number): string => `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
/** The position as people count it: in characters, from 1. */
const placeOf = (text: string, at: number): number => [...text.slice(0, at)].length + 1;

function kindOf(code: number): string {
  if (code < 0x20 || (code >= 0x7f && code < 0xa0)) return "the control character";
  return code === 0xfffd || (code >= 0xd800 && code < 0xe000) ? "the invalid character" : "the invisible character";
}

const characters = new Intl.Segmenter("en", { granularity: "grapheme" });

/** How many codes a message shows: one letter may carry hundreds of combining marks. */
const CODES_MAX = 4;

function codesOf(text: string): string {
  const codes = [...text].map((each) => unicodeOf(codeAt(each, 0)));
  return codes.length > CODES_MAX ? `${codes.slice(0, CODES_MAX).join(" ")}...` : codes.join(" ");
}

/** Names the first character that NFC would write differently, and how. */
function otherSpellingIn(path: string): string {
  for (const { segment, index } of characters.segment(path)) {
    const nfc = segment.normalize("NFC");
    if (nfc !== segment) return `${codesOf(segment)} at position ${placeOf(path, index)} should be ${codesOf(nfc)}`;
  }
  return "normalize it before you send it";
}
