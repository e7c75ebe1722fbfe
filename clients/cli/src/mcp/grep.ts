import { type FileInfo, FileType, isReason, SafefileError } from "@safefile/client";
import { z } from "zod";
import { volumePath } from "../command-context.js";
import { BoundedText } from "./bounded-text.js";
import { EXCLUDE, filterOf, GLOB } from "./globs.js";
import { plainLines } from "./line-ends.js";
import { LinePattern, MATCH_MS_MAX } from "./line-pattern.js";
import { NoTextError, readText, type TextFile } from "./text-file.js";
import { type AgentContext, type Answer, CURSOR, defaulted, LIMIT, optional, TEXT, tool } from "./tool.js";
import { digestOf, type Position, type Stop, Walk } from "./walk.js";

const PATTERN_LENGTH_MAX = 1_000;
const CONTEXT_LINES_MAX = 5;
/** A longer line is cut to this many characters around the match. */
const LINE_LENGTH_MAX = 200;
/** How many files are read at once. Each may take 4 MiB of memory. */
const READS_PARALLEL = 8;
/** Status codes that concern only one file. Any other failure would recur, so it ends the search. */
const OF_ONE_FILE = new Set(["PERMISSION_DENIED", "INVALID_ARGUMENT", "FAILED_PRECONDITION", "DATA_LOSS"]);
const TOO_SLOW = `needs more than ${MATCH_MS_MAX} ms for this pattern: avoid nested repeats such as (a+)+, and .* in front`;

const INPUT = z.strictObject({
  pattern: TEXT.min(1).max(PATTERN_LENGTH_MAX).describe("A regular expression of JavaScript, for one line"),
  literal: defaulted(z.boolean(), false).describe("The pattern is plain text"),
  ignoreCase: defaulted(z.boolean(), false),
  path: defaulted(TEXT, "").describe("A directory or a file. Default: the whole volume"),
  include: optional(GLOB).describe("Only files that match. A glob without / matches names at any depth: *.{ts,md}"),
  exclude: EXCLUDE,
  contextLines: defaulted(z.int().min(0).max(CONTEXT_LINES_MAX), 0).describe("Lines before and after each match"),
  filesOnly: defaulted(z.boolean(), false).describe("Answer only with the paths of the files that match"),
  cursor: CURSOR,
  limit: LIMIT,
});
type Input = z.output<typeof INPUT>;

export const grep = tool({
  description:
    "Search in the contents of UTF-8 text files. Answers with each file's path, then its matches as NUMBER:LINE. " +
    "notSearched tells what it could not look into. If the facts have nextCursor, the search is not finished, even " +
    "when it has found nothing yet.",
  input: INPUT,
  run: (context, input) => new Search(context, input).run(),
});

/** One call of grep. */
class Search {
  private readonly pattern: LinePattern;
  private readonly walk: Walk;
  private readonly found: BoundedText;
  private readonly isIncluded: (relative: string) => boolean;
  private readonly isExcluded: (relative: string) => boolean;
  private matches = 0;
  private linesCut = 0;
  /**
   * Set when the pattern timed out on a file. It may time out on every file, so the search returns early with a cursor,
   * and the agent decides whether to continue.
   */
  private wasTooSlow = false;

  constructor(
    private readonly context: AgentContext,
    private readonly input: Input,
  ) {
    const { pattern, literal, ignoreCase, path, include, exclude = [], filesOnly, cursor, limit } = input;
    this.pattern = new LinePattern(pattern, input);
    this.walk = new Walk(
      context,
      volumePath(path),
      [pattern, literal, ignoreCase, include, exclude, filesOnly],
      cursor,
    );
    this.found = new BoundedText(limit);
    this.isIncluded = include === undefined ? () => true : filterOf([include]);
    this.isExcluded = filterOf(exclude);
  }

  async run(): Promise<Answer> {
    const next = await this.searchTree();
    const { matches, linesCut, walk, found } = this;
    return { matches, linesCut: linesCut || undefined, ...walk.facts(next), text: found.text };
  }

  /** Returns the position to resume at, or undefined if the search is complete. */
  private async searchTree(): Promise<Position | undefined> {
    let stops = 0;
    for await (const page of this.walk.pages(volumePath(this.input.path), true, this.input.include)) {
      for (let at = 0; at < page.length; at += READS_PARALLEL) {
        const batch = page.slice(at, at + READS_PARALLEL);
        const contents = await Promise.all(batch.map((stop) => this.contentOf(stop)));
        for (const [index, { position, file, leftOut, relative }] of batch.entries()) {
          if (stops++ > 0 && (this.wasTooSlow || this.walk.isOver)) return position;
          if (leftOut && this.selects(relative, leftOut.type)) this.walk.passLeftOut(leftOut);
          const content = contents[index];
          if (!file || content === undefined) continue;
          if (typeof content === "string") this.walk.pass(file.path, content);
          const next = typeof content === "string" ? undefined : this.searchFile(file, content, position);
          if (next) return next;
        }
      }
    }
    return undefined;
  }

  /**
   * Whether the filters select an entry. `include` does not apply to directories, since any of them may hold matches.
   */
  private selects(relative: string, type: FileType): boolean {
    return !this.isExcluded(relative) && (type === FileType.DIRECTORY || this.isIncluded(relative));
  }

  /**
   * The text to search, or the reason why there is none. Undefined for directories and for entries that are filtered
   * out.
   */
  private async contentOf({ file, relative }: Stop): Promise<TextFile | string | undefined> {
    if (!file || file.type === FileType.DIRECTORY || !this.selects(relative, file.type)) return undefined;
    if (file.type !== FileType.FILE) return file.type === FileType.SYMLINK ? "is a symbolic link" : "is a special file";
    try {
      return await readText(this.context, file.path);
    } catch (error) {
      if (error instanceof NoTextError) return error.problem;
      if (isReason(error, "PATH_NOT_FOUND")) return "was deleted or moved during the search";
      if (error instanceof SafefileError && OF_ONE_FILE.has(error.status))
        return `cannot be read (${error.reason ?? error.status})`;
      throw error;
    }
  }

  /**
   * Adds the matches in one file to the answer. If the answer reaches its size limit, returns the position at which the
   * next call resumes.
   */
  private searchFile({ path }: FileInfo, { text, etag = "" }: TextFile, position: Position): Position | undefined {
    const { contextLines, filesOnly, limit } = this.input;
    const { key, inside } = this.walk.from;
    const digest = digestOf(etag);
    // Resume at the cursor's line only if the file is unchanged since the previous answer. Otherwise lines may have
    // moved, so the file is searched again from its start.
    const from = position.key === key && inside?.[1] === digest ? inside[0] : 0;
    const lines = plainLines(text);
    // `limit` is the size limit of the answer in bytes. It also serves as an upper bound on the number of matches,
    // because more matches than bytes cannot fit.
    const matches = this.pattern.matchesIn(lines, from, filesOnly ? 1 : limit);
    if (!matches) {
      this.walk.pass(path, TOO_SLOW);
      this.wasTooSlow = true;
      return undefined;
    }
    let shownEnd = 0;
    for (const [index, { line, column }] of matches.entries()) {
      const first = Math.max(shownEnd, line - contextLines);
      shownEnd = Math.min(line + contextLines + 1, matches[index + 1]?.line ?? lines.length);
      const around = filesOnly ? [] : lines.slice(first, shownEnd);
      const numbered = around.map((each, at) =>
        first + at === line ? `${line + 1}:${excerpt(each, column)}\n` : `${first + at + 1}-${excerpt(each, 0)}\n`,
      );
      const heading = index > 0 ? "" : `${filesOnly || this.found.text === "" ? "" : "\n"}${path}\n`;
      if (!this.found.add(heading + numbered.join(""))) return { ...position, inside: [line, digest] };
      this.matches += 1;
      this.linesCut += around.filter(({ length }) => length > LINE_LENGTH_MAX).length;
    }
    return undefined;
  }
}

/** A line, or the part of it around `column`, with no character cut in two. */
function excerpt(line: string, column: number): string {
  const start = Math.max(0, Math.min(column - LINE_LENGTH_MAX / 4, line.length - LINE_LENGTH_MAX));
  const end = start + LINE_LENGTH_MAX;
  return `${start > 0 ? "[…]" : ""}${line.slice(start, end).replace(/\p{Cs}/gu, "")}${end < line.length ? "[…]" : ""}`;
}
