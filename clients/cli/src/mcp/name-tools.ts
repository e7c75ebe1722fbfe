/** The tools that find files. */
import { FileOpsService } from "@safefile/client";
import { z } from "zod";
import { comparable } from "#services/model/paths/spelling.js";
import { type CommandContext, volumePath } from "../command-context.js";
import { type LeftOut, leftOutOf } from "../left-out.js";
import { entryDocument } from "../shown.js";
import { type Answer, CURSOR, DIRECTORY, defaulted, TEXT, tool } from "./tool.js";

/** The page size of listings. A tool also stops fetching pages once its answer has this many entries. */
const PAGE_SIZE = 200;
/** The maximum number of pages for one answer, so that a search with few matches still returns soon, with a cursor. */
const PAGES_MAX = 100;

const POSITION = { path: DIRECTORY, cursor: CURSOR };

export const list = tool({
  description: "List a directory. If the answer has nextCursor, there is more.",
  input: z.strictObject({ ...POSITION, recursive: defaulted(z.boolean(), false).describe("Everything below it, too") }),
  run: (context, listing) => entriesOf(context, listing, () => true),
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
  run: (context, { pattern, ...position }) => entriesOf(context, { ...position, recursive: true }, matcherOf(pattern)),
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
  { client, volume, signal }: CommandContext,
  listing: { readonly path: string; readonly recursive: boolean; readonly cursor: string },
  matches: (path: string) => boolean,
): Promise<Answer> {
  const request = { volume, path: volumePath(listing.path), recursive: listing.recursive, pageSize: PAGE_SIZE };
  const entries: object[] = [];
  const leftOut: LeftOut[] = [];
  let pageToken = listing.cursor;
  for (let pages = 0; pages < PAGES_MAX && entries.length + leftOut.length < PAGE_SIZE; pages++) {
    const page = await client.call(FileOpsService.method.listFiles, { ...request, pageToken }, { signal });
    for (const { path, type, sizeBytes, updateTime, linkTarget } of page.files.map(entryDocument)) {
      if (matches(path)) entries.push({ path, type, sizeBytes, updateTime, linkTarget });
    }
    leftOut.push(...page.leftOut.map((entry) => leftOutOf(entry)));
    pageToken = page.nextPageToken;
    if (pageToken === "") break;
  }
  return { entries, leftOut: leftOut.length > 0 ? leftOut : undefined, nextCursor: pageToken || undefined };
}
