import type { ParseError } from "jsonc-parser";
import { CliError, EXIT } from "./failure.js";
import { jsonc } from "./late-packages.js";
import { positionIn } from "./text.js";

/** Texts for the errors of jsonc-parser, indexed by its ParseErrorCode. */
const MISTAKES: readonly string[] = [
  "",
  "a name or value is misspelled, or text lacks its quotes",
  "this is no number",
  'a name in double quotes is missing here; after the last entry there is no ","',
  "a value is missing here",
  'a ":" is missing here',
  'a "," is missing here',
  'a "}" is missing here',
  'a "]" is missing here',
  "there is more than one document",
  "JSON has no comments",
  "a comment has no end",
  "text has no end: a double quote is missing",
  "a number has no end",
  "a \\u needs four hexadecimal digits",
  "there is no such escape after the \\",
  "a control character is in a text; write it as an escape, a line end as \\n",
];

/**
 * Parses a JSON document that a person wrote. An error names line and column, which JSON.parse does not always report.
 */
export function parseJson(text: string, name: string): unknown {
  try {
    const document: unknown = JSON.parse(text);
    refuseRepeated(text, name);
    return document;
  } catch (error) {
    if (error instanceof CliError) throw error;
    const mistakes: ParseError[] = [];
    jsonc().parse(text, mistakes, { disallowComments: true });
    const [first] = mistakes;
    if (first === undefined) throw new CliError(`${name} is not JSON: ${(error as Error).message}`, EXIT.usage);
    const { line, column } = positionIn(text, first.offset);
    const problem = text.trim() === "" ? "it is empty" : (MISTAKES[first.error] ?? "this is not understood");
    throw new CliError(`${name} is not JSON: line ${line}, column ${column}: ${problem}`, EXIT.usage);
  }
}

/**
 * Rejects a key that occurs twice in one object. JSON.parse would silently drop the first value, which could be a
 * precondition.
 */
function refuseRepeated(text: string, name: string): void {
  const open: Set<string>[] = [];
  jsonc().visit(text, {
    onObjectBegin: () => void open.push(new Set()),
    onObjectEnd: () => void open.pop(),
    onObjectProperty: (member, offset) => {
      if (open.at(-1)!.has(member)) {
        const { line, column } = positionIn(text, offset);
        throw new CliError(
          `${name}: line ${line}, column ${column}: ${JSON.stringify(member)} is there twice`,
          EXIT.usage,
        );
      }
      open.at(-1)!.add(member);
    },
  });
}
