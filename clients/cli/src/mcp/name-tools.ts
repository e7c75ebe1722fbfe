/** The tools that find files. */

import type { FileInfo } from "@safefile/client";
import { z } from "zod";
import { comparable } from "#services/model/paths/spelling.js";
import { type CommandContext, volumePath } from "../command-context.js";
import { leftOutOf } from "../left-out.js";
import { entryDocument } from "../shown.js";
import { fitted } from "./bounded-text.js";
import { type Answer, CURSOR, DIRECTORY, defaulted, TEXT, tool } from "./tool.js";
import { type Position, type Stop, Walk } from "./walk.js";

/** More entries than these never fit into an answer. */
const ENTRIES_MAX = 128;

const POSITION = { path: DIRECTORY, cursor: CURSOR };

export const list = tool({
  description: "List a directory. If the answer has nextCursor, there is more.",
  input: z.strictObject({ ...POSITION, recursive: defaulted(z.boolean(), false).describe("Everything below it, too") }),
  run: (context, listing) => entriesOf(context, listing),
});

export const search = tool({
  description:
    "Find files and directories by name, at any depth. For exact patterns use glob, for contents grep. If the answer has nextCursor, " +
    "the search is not finished, even when it has found nothing yet.",
  input: z.strictObject({
    pattern: TEXT.min(1).describe(
      "A piece of the path, in any case: budget. Or its end, with * for any text: *.md, notes/*.txt. No other wildcards",
    ),
    ...POSITION,
  }),
  run: (context, { pattern, ...position }) => entriesOf(context, { ...position, recursive: true }, pattern),
});

/**
 * Builds the matcher of `search`. It avoids a regular expression, which would backtrack for very long with many `*`.
 */
function matcherOf(pattern: string): (path: string) => boolean {
  const pieces = comparable(pattern.normalize("NFC")).toLowerCase().replaceAll("**/", "*").split("*");
  const ending = pieces.length > 1 ? pieces.pop()! : "";
  return (path) => {
    let rest = comparable(path).toLowerCase();
    for (const piece of pieces) {
      if (!rest.includes(piece)) return false;
      rest = rest.slice(rest.indexOf(piece) + piece.length);
    }
    return rest.endsWith(ending);
  };
}

async function entriesOf(
  context: CommandContext,
  { path, recursive, cursor }: { readonly path: string; readonly recursive: boolean; readonly cursor: string },
  pattern?: string,
): Promise<Answer> {
  const matches = pattern === undefined ? () => true : matcherOf(pattern);
  const walk = new Walk(context, volumePath(path), ["list", recursive, pattern], cursor);
  const found: Stop[] = [];
  const answerOf = (stops: readonly Stop[], next?: Position): Answer => {
    const leftOut = stops.flatMap((stop) => (stop.leftOut ? leftOutOf(stop.leftOut) : []));
    const entries = stops.flatMap(({ file }) => (file ? entryOf(file) : []));
    return { entries, leftOut: leftOut.length > 0 ? leftOut : undefined, ...walk.facts(next) };
  };
  const answer = (next?: Position) =>
    fitted(found.length, (count) => answerOf(found.slice(0, count), found[count]?.position ?? next));
  let stops = 0;
  for await (const page of walk.pages(volumePath(path), recursive, pattern)) {
    for (const stop of page) {
      if (stops++ > 0 && (walk.isOver || found.length === ENTRIES_MAX)) return answer(stop.position);
      if (stop.leftOut || (stop.file && matches(stop.file.path))) found.push(stop);
    }
  }
  return answer();
}

function entryOf(file: FileInfo) {
  const { path, type, sizeBytes, updateTime, linkTarget } = entryDocument(file);
  return { path, type, sizeBytes, updateTime, linkTarget };
}
