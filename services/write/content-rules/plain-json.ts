import { isUtf8 } from "node:buffer";

/** The largest text that is parsed on the event loop. The worst one takes well below a millisecond. */
export const PLAIN_BYTES_MAX = 16 * 1024;
/** Far below the depth at which a parser process gives up, so that both accept the same texts. */
const DEPTH_MAX = 64;

const QUOTE = 0x22;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
/** With this bit, `[` and `]` become `{` and `}`. */
const CURLY = 0x20;
const OPEN = 0x7b;
const CLOSE = 0x7d;

/**
 * Whether `bytes` are certainly valid JSON in UTF-8, with no key twice in an object. It takes time in proportion to their
 * size, which is bounded. False decides nothing: a parser process must then give the verdict, and say what is wrong.
 */
export function isPlainJson(bytes: Uint8Array): boolean {
  const members = bytes.length <= PLAIN_BYTES_MAX && isUtf8(bytes) ? membersIn(bytes) : undefined;
  if (members === undefined) return false;
  try {
    // `JSON.parse` keeps one member for a key that is there twice.
    return keysIn(JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())) === members;
  } catch (error) {
    if (error instanceof SyntaxError) return false;
    throw error;
  }
}

/**
 * Counts the members of all objects in valid JSON, by their colons. Undefined if it is nested too deeply, or if a key has
 * an escape: `JSON.parse` of Node 24 can take such a key for one of an earlier text, and so hide a repetition.
 */
function membersIn(bytes: Uint8Array): number | undefined {
  let members = 0;
  let depth = 0;
  let hasEscape = false;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte === QUOTE) {
      hasEscape = false;
      for (at += 1; at < bytes.length && bytes[at] !== QUOTE; at += bytes[at] === BACKSLASH ? 2 : 1)
        hasEscape ||= bytes[at] === BACKSLASH;
    } else if (byte === COLON && hasEscape) return undefined;
    else if (byte === COLON) members += 1;
    else if ((byte | CURLY) === CLOSE) depth -= 1;
    else if ((byte | CURLY) === OPEN && ++depth > DEPTH_MAX) return undefined;
  }
  return members;
}

function keysIn(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  const children = Array.isArray(value) ? value : Object.values(value);
  let keys = children === value ? 0 : children.length;
  for (const child of children) keys += keysIn(child);
  return keys;
}
