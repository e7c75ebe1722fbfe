import { bytesOfSpelling, firstRefusedIn, hasEscapes, NAME_BYTES_MAX, spelled } from "./spelling.js";

/** The limit for a path in its escaped form (spelling.ts). With the root's own path, it must fit PATH_MAX (4,096). */
export const PATH_BYTES_MAX = 2048;
const DEPTH_MAX = 64;

/**
 * Names that are reserved at any depth. `.safefile` is the store of this volume or of a nested one. `.nfsXXXX` is the
 * name that NFS gives to a deleted file that is still open.
 */
const RESERVED = /^(\.safefile|\.nfs[0-9a-f]{4,})$/i;
/**
 * Names that a file system creates in its own root directory. They are reserved only in the volume's root. The service
 * never crosses a mount point, so no deeper directory can be the root of a file system.
 */
const RESERVED_IN_ROOT = /^(\.glusterfs|lost\+found)$/;
/**
 * The names under which NAS filers, GPFS and snapper show snapshots. They are valid in a path, because an ordinary
 * directory may have such a name. The volume layer checks on disk which kind it is.
 */
const SNAPSHOTS = /(^|\/)\.snapshots?($|\/)/;
/** The names that a snapshot without `hasAllNames` may have skipped at any depth. Many of them are valid. */
const ONCE_RESERVED = /(^|\/)(\.safefile|\.nfs|\.Trash|(\.glusterfs|\.snapshots?|lost\+found)($|\/))/i;

export const hasSnapshotsName = (path: string): boolean => SNAPSHOTS.test(path);

/** Whether Safefile or a file system may own an entry of this name. */
export const isReserved = (name: string): boolean =>
  RESERVED.test(name) || RESERVED_IN_ROOT.test(name) || SNAPSHOTS.test(name);

/** Whether the capture of a snapshot without `hasAllNames` may have skipped this valid path. */
export const oldSnapshotsMayLack = (path: string): boolean => hasEscapes(path) || ONCE_RESERVED.test(path);

/**
 * Matches paths of printable ASCII in which no name is empty, `.` or `..`, or begins like a reserved one. Such a path is
 * always valid if it is short, so `problemOfPath` uses this as a fast path.
 */
const PLAIN = /^(?:(?!\.(?:\.?(?:\/|$)|safefile|nfs|glusterfs)|lost\+found)[ -.0-~]+(?:\/(?!$)|$)){1,64}$/i;

/** Says what is wrong with a path; undefined for a valid one. Each file has exactly one valid spelling (I13). */
export function problemOfPath(path: string): string | undefined {
  if (path.length <= NAME_BYTES_MAX && PLAIN.test(path)) return undefined;
  if (path === "") return "is empty";
  if (path.startsWith("/")) return "is absolute; give it relative to the volume's root";
  // Check the length first: normalizing a million combining marks takes minutes.
  if (path.length > PATH_BYTES_MAX) return `is longer than ${PATH_BYTES_MAX} bytes`;
  const at = firstRefusedIn(hasEscapes(path) ? path.split("/").map(withoutMarks).join("/") : path);
  if (at >= 0) return `has ${kindOf(codeAt(path, at))} ${unicodeOf(codeAt(path, at))} at position ${placeOf(path, at)}`;
  if (path.normalize("NFC") !== path) return `is not in Unicode normal form NFC: ${otherSpellingIn(path)}`;
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) return `is longer than ${PATH_BYTES_MAX} bytes`;
  const parts = path.split("/");
  if (parts.length > DEPTH_MAX) return `is deeper than ${DEPTH_MAX} directories`;
  for (const [depth, part] of parts.entries()) {
    if (part === "") return "has an empty component (// or a / at the end)";
    if (part === "." || part === "..") return `has a component "${part}"`;
    if (RESERVED.test(part) || (depth === 0 && RESERVED_IN_ROOT.test(part)))
      return `has the reserved component ${part}`;
    if (Buffer.byteLength(part) > NAME_BYTES_MAX && bytesOfSpelling(part).length > NAME_BYTES_MAX)
      return `has a component over ${NAME_BYTES_MAX} bytes`;
  }
  return undefined;
}

/**
 * For a `text` that is not a valid path, returns the escaped path that names the same file on disk. Undefined if
 * escaping does not make it valid.
 */
export function spellingOf(text: string): string | undefined {
  if (text.length > PATH_BYTES_MAX || hasEscapes(text)) return undefined;
  const path = spelled(text);
  return problemOfPath(path) ? undefined : path;
}

/**
 * If `name` is correctly escaped, this replaces its escape delimiters (U+FFFD) by hyphens, so that they pass the check
 * for forbidden characters. In any other name, U+FFFD stays and is refused.
 */
const withoutMarks = (name: string): string =>
  hasEscapes(name) && spelled(bytesOfSpelling(name)) === name ? name.replaceAll("\ufffd", "-") : name;

const codeAt = (text: string, at: number): number => text.codePointAt(at) ?? 0;
const unicodeOf = (code: number): string => `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
/** The position as people count it: in characters, from 1. */
const placeOf = (text: string, at: number): number => [...text.slice(0, at)].length + 1;

function kindOf(code: number): string {
  if (code < 0x20 || (code >= 0x7f && code < 0xa0)) return "the control character";
  return code === 0xfffd || (code >= 0xd800 && code < 0xe000) ? "the invalid character" : "the invisible character";
}

/** How many codes a message shows: one letter may carry hundreds of combining marks. */
const CODES_MAX = 4;

function codesOf(text: string): string {
  const codes = [...text].map((each) => unicodeOf(codeAt(each, 0)));
  return codes.length > CODES_MAX ? `${codes.slice(0, CODES_MAX).join(" ")}...` : codes.join(" ");
}

/** Names the first character that NFC would write differently, and how. */
function otherSpellingIn(path: string): string {
  // The segmenter is made here, because the first one takes a twelfth of the time of a short command.
  for (const { segment, index } of new Intl.Segmenter("en", { granularity: "grapheme" }).segment(path)) {
    const nfc = segment.normalize("NFC");
    if (nfc !== segment) return `${codesOf(segment)} at position ${placeOf(path, index)} should be ${codesOf(nfc)}`;
  }
  return "normalize it before you send it";
}
