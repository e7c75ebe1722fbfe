/** The tools that read contents and history. */

import { RecoveryService } from "@safefile/client";
import { z } from "zod";
import { type CommandContext, count, filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { revisionDocument } from "../shown.js";
import { fits } from "./bounded-text.js";
import { lineStarts } from "./line-ends.js";
import { serviceEtag } from "./seen.js";
import { partOf, rangeOf, readText } from "./text-file.js";
import { defaulted, LIMIT, OFFSET, optional, PATH, REVISION, tool } from "./tool.js";
import { unifiedDiff } from "./unified-diff.js";

const LINE = optional(z.int().min(1));

export const read = tool({
  description:
    "Read a UTF-8 text file, some of its lines, or a revision. Answers with facts as JSON, then the text or a part of it. " +
    "If the facts have nextOffset, the text goes on: call again with it and the etag.",
  input: z.strictObject({
    path: PATH,
    revision: optional(REVISION).describe("From history. Default: the file as it is now"),
    startLine: LINE.describe("The first line to read, counted from 1 as in grep"),
    endLine: LINE.describe("The last line to read. Default: the last of the file"),
    offset: OFFSET,
    limit: LIMIT,
    etag: optional(z.string()).describe("With offset: the etag of the part before, so that all parts fit together"),
  }),
  async run(context, { path: typed, revision, startLine, endLine, offset, limit, etag }) {
    const path = filePath(typed);
    if (etag === "" && offset > 0 && revision === undefined)
      throw new CliError("The etag is empty. Give that of the part before, so that the parts fit together.");
    const file = await readText(context, path, revision);
    if (etag && file.etag && serviceEtag(etag) !== file.etag) {
      throw new CliError(
        `${path} has changed since you read its first part. Read it again from the start, without etag.`,
      );
    }
    const { range, wantedEnd, lines } =
      startLine || endLine
        ? linesOf(file.text, startLine ?? 1, endLine ?? Number.POSITIVE_INFINITY, offset, limit)
        : { range: rangeOf(file.text, offset, limit) };
    const shown = file.etag && context.seen.part(path, file.etag, range.start, range.end, file.text.length);
    return { path, revision: file.revision, etag: shown, ...lines, ...partOf(file.text, range, wantedEnd) };
  },
});

/**
 * Selects lines `first` to `last` of `text`, starting no earlier than `offset` and cut to `limitBytes`. Returns that
 * range, and the numbers of its first and last line.
 */
function linesOf(text: string, first: number, last: number, offset: number, limitBytes: number) {
  const starts = lineStarts(text);
  if (last < first) throw new CliError("endLine lies before startLine.");
  if (first > Math.max(1, starts.length))
    throw new CliError(`startLine lies behind the end: the file has ${count(starts.length, "line")}.`);
  const wantedEnd = starts[last] ?? text.length;
  const range = rangeOf(text.slice(0, wantedEnd), Math.max(offset, starts[first - 1] ?? 0), limitBytes);
  const lineAt = (index: number) => starts.findLastIndex((start) => start <= index) + 1;
  const touched = range.end > range.start && { startLine: lineAt(range.start), endLine: lineAt(range.end - 1) };
  return { range, wantedEnd, lines: { ...touched, lineCount: starts.length } };
}

export const history = tool({
  description: "List the revisions of a file, newest first, with who made each. The file may be deleted.",
  input: z.strictObject({
    path: PATH,
    limit: defaulted(z.int().min(1).max(100), 20),
    cursor: defaulted(z.string(), "").describe("The nextCursor of the answer before, for older revisions"),
  }),
  async run(context, { path, limit, cursor }) {
    // Only the service can make the cursor, so an answer that is too long is asked for again, with fewer revisions.
    for (let pageSize = limit; ; pageSize = Math.ceil(pageSize / 2)) {
      const answer = await revisionsOf(context, filePath(path), pageSize, cursor);
      if (pageSize === 1 || fits(answer)) return answer;
    }
  },
});

async function revisionsOf(
  { client, volume, signal }: CommandContext,
  path: string,
  pageSize: number,
  pageToken: string,
) {
  const page = await client.call(
    RecoveryService.method.listRevisions,
    { volume, path, pageSize, pageToken },
    { signal },
  );
  const revisions = page.revisions.map((each) => {
    const { revision, kind, createTime, sizeBytes, linkTarget, movedFrom, movedTo, labels } = revisionDocument(each);
    // Take `identity` from the raw revision. For a change by another program, `revisionDocument` would instead name
    // the caller that started the capture. That caller did not make the change.
    const { identity } = each;
    return { revision, kind, createTime, sizeBytes, linkTarget, movedFrom, movedTo, identity, labels };
  });
  return { path, revisions, nextCursor: page.nextPageToken || undefined };
}

export const diff = tool({
  description: "Compare a revision of a text file with another one, or with the file as it is now, as a unified diff.",
  input: z.strictObject({
    path: PATH,
    from: z.int().min(0).describe("The older revision; 0 stands for an empty file"),
    to: optional(REVISION).describe("The newer revision. Default: the file as it is now"),
    offset: OFFSET,
    limit: LIMIT,
  }),
  async run(context, { path: typed, from, to, offset, limit }) {
    const path = filePath(typed);
    const older = from === 0 ? "" : (await readText(context, path, from)).text;
    const newer = (await readText(context, path, to)).text;
    if (older === newer) return { path, identical: true };
    const text = unifiedDiff(path, [older, newer], [`r${from}`, to ? `r${to}` : "now"]);
    if (text === undefined) throw new CliError("The two differ too much for a diff. Read each of them instead.");
    return { path, identical: false, ...partOf(text, rangeOf(text, offset, limit)) };
  },
});
