import jsonc from "jsonc-parser";
import { MalformedError, type ParsedDocument, positionAt } from "./parsed-document.js";

const PROBLEMS: Readonly<Record<string, string>> = {
  InvalidSymbol: "this is no value; a text needs double quotation marks",
  PropertyNameExpected: "a key must follow, or the comma before this must go",
  ValueExpected: "a value is missing",
  ColonExpected: "a colon is missing",
  CommaExpected: "a comma is missing",
  CloseBraceExpected: "a closing } is missing",
  CloseBracketExpected: "a closing ] is missing",
  EndOfFileExpected: "more follows after the end of the value",
  InvalidCommentToken: "comments are not allowed",
  UnexpectedEndOfString: "a text has no closing quotation mark",
  UnexpectedEndOfNumber: "a number is incomplete",
  InvalidUnicode: "\\u needs four hexadecimal digits",
  InvalidEscapeCharacter: "a backslash begins no known escape",
  InvalidCharacter: "a control character in a text must be escaped",
};

/**
 * Parses JSON according to RFC 8259. `JSON.parse` alone often reports no error position, and accepts duplicate keys.
 */
export function parseJson(text: string): ParsedDocument[] {
  const refuse = (problem: string, offset: number): never => {
    throw new MalformedError(problem, positionAt(text, offset));
  };
  if (text.startsWith("\ufeff")) refuse("it begins with a byte-order mark; save it as UTF-8 without one", 0);
  const objects: Set<string>[] = [];
  let hasEscapedKey = false;
  const visitor: jsonc.JSONVisitor = {
    onObjectBegin: () => void objects.push(new Set()),
    onObjectEnd: () => void objects.pop(),
    onObjectProperty: (key, offset, length) => {
      hasEscapedKey ||= length !== key.length + 2;
      // Reject duplicate keys. Parsers disagree on which value wins, so a consumer might use one that was never
      // validated.
      if (objects.at(-1)?.has(key)) refuse(`the key ${JSON.stringify(key)} is there twice`, offset);
      objects.at(-1)?.add(key);
    },
    onError: (code, offset) => refuse(PROBLEMS[jsonc.printParseErrorCode(code)] ?? "this is not allowed", offset),
  };
  jsonc.visit(text, visitor, { disallowComments: true });
  // `JSON.parse` of Node 24 can take a key with an escape for a key of an earlier text.
  const value = () => (hasEscapedKey ? toValue(jsonc.parseTree(text) as jsonc.Node) : JSON.parse(text));
  return [{ value, positionOf: (keys) => positionAt(text, offsetOf(text, keys)) }];
}

function toValue({ type, value, children = [] }: jsonc.Node): unknown {
  if (type === "array" || type === "property") return children.map(toValue);
  return type === "object" ? Object.fromEntries(children.map(toValue) as [string, unknown][]) : value;
}

function offsetOf(text: string, keys: readonly string[]): number {
  let node = jsonc.parseTree(text);
  for (const key of keys) node = node && jsonc.findNodeAtLocation(node, [node.type === "array" ? Number(key) : key]);
  return (node?.parent?.type === "property" ? node.parent : node)?.offset ?? 0;
}
