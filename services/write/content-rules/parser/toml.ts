import { parse, TomlError } from "smol-toml";
import { MalformedError, type ParsedDocument, type TextPosition } from "./parsed-document.js";

/**
 * The total number of characters that `positionOf` may parse to find a value's line. Beyond that, the error has no line
 * number.
 */
const SEARCH_CHARS_MAX = 32 * 1024 * 1024;

const tableOf = (text: string): unknown => parse(text, { integersAsBigInt: "asNeeded" });

export function parseToml(source: string): ParsedDocument[] {
  const text = source.replace(/^\ufeff/, "");
  try {
    const table = tableOf(text);
    return [{ value: () => asJson(table), positionOf: (keys) => positionOf(text, keys) }];
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const { message, line, column } = error;
    // Keep only the first line of the message. The others quote the content.
    throw new MalformedError(message.replace(/^Invalid TOML document: |\n.*/gs, ""), { line, column });
  }
}

/** Converts TOML values to JSON types for schema validation: dates to strings, and bigints to numbers. */
function asJson(value: unknown): unknown {
  if (typeof value === "bigint") return Number(value);
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return value.map(asJson);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, asJson(each)]));
}

/**
 * Finds the line of a value. The parser keeps no positions, so this binary-searches for the longest prefix of the text
 * that lacks the value.
 */
function positionOf(text: string, keys: readonly string[]): TextPosition | undefined {
  const lines = text.split(/(?<=\n)/);
  let leftChars = SEARCH_CHARS_MAX;
  let lacking = 0;
  for (let [low, high] = [0, lines.length]; high - low > 1; ) {
    const middle = (low + high) >> 1;
    let count = middle;
    let isThere: boolean | undefined;
    // A prefix that ends inside a multi-line value does not parse, so shorten it until it does.
    for (; count > low; count--) {
      const beginning = lines.slice(0, count).join("");
      leftChars -= beginning.length;
      if (leftChars < 0) return undefined;
      isThere = has(beginning, keys);
      if (isThere !== undefined) break;
    }
    if (isThere === false) lacking = count;
    [low, high] = isThere ? [low, count] : [middle, high];
  }
  return { line: lacking + 1 };
}

/** Whether the TOML text has a value at the path `keys`. Undefined if the text does not parse. */
function has(text: string, keys: readonly string[]): boolean | undefined {
  try {
    const below = (value: unknown, key: string) => Object.getOwnPropertyDescriptor(value ?? {}, key)?.value;
    return keys.reduce(below, tableOf(text)) !== undefined;
  } catch {
    return undefined;
  }
}
