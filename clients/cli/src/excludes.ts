import { type IsExcluded, NONE_EXCLUDED } from "@safefile/client/internal/sync/excluded";
import { comparable } from "#services/model/spelling.js";
import { CliError, EXIT } from "./failure.js";
import { ignore } from "./late-packages.js";
import { readContent } from "./local-content.js";
import { sourceName } from "./local-source.js";
import { isFilterRule, isOfRsync, ruleOf, translated } from "./rsync-patterns.js";
import { textOf } from "./text.js";

export interface ExcludeFlags {
  readonly exclude?: readonly string[];
  readonly excludeFrom?: readonly string[];
}

/** A line of an exclude file, or an option. `origin` says where it stands. */
interface Line {
  readonly text: string;
  readonly origin: string;
}

/** The matcher of the patterns that `flags` give. */
export const excludesOf = async (flags: ExcludeFlags, signal: AbortSignal): Promise<IsExcluded> =>
  matcherOf(await patternsOf(flags, signal));

/** For patterns in the syntax of .gitignore. The last one that matches decides. */
export function matcherOf(patterns: readonly string[]): IsExcluded {
  if (patterns.length === 0) return NONE_EXCLUDED;
  // The library would refuse names such as "...".
  const rules = ignore()({ ignorecase: false, allowRelativePaths: true }).add(patterns.map(comparable));
  return (relative, isDirectory) => rules.ignores(comparable(isDirectory ? `${relative}/` : relative));
}

/**
 * Reads files of git and of rsync, and the options, as one list in the syntax of .gitignore: in NFC, and without comments.
 * The patterns of files come first.
 */
export async function patternsOf(
  { exclude = [], excludeFrom = [] }: ExcludeFlags,
  signal: AbortSignal,
): Promise<string[]> {
  const files: Line[][] = [];
  for (const file of excludeFrom) files.push(linesIn(await readContent(file, signal), sourceName(file)));
  const options = exclude.map((text) => ({ text, origin: "--exclude" }));
  for (const { text } of options)
    if (text.startsWith("#")) refuse(`--exclude ${text} would be a comment: write \\${text}`);
  return [...patternsIn(files), ...patternsIn(options.map((line) => [line]))].map((each) => each.normalize("NFC"));
}

/** Each of `lists` is written for git or for rsync. All rules of rsync are one list, as they are for rsync. */
function patternsIn(lists: readonly (readonly Line[])[]): string[] {
  const forRsync = lists.filter((lines) => lines.some(({ text }) => isOfRsync(text)));
  const forGit = lists.filter((lines) => !forRsync.includes(lines));
  return [...forGit.flat().map(ofGit), ...ofRsync(forRsync.flat())];
}

function linesIn(bytes: Buffer, name: string): Line[] {
  // Neither git nor rsync decodes a comment, so old files have them in any encoding. UTF-16 has zero bytes.
  const plain = bytes.includes(0) ? bytes : Buffer.from(bytes.toString("latin1").replace(/^#.*/gm, ""), "latin1");
  return textOf(plain, name)
    .split(/\r\n|\r|\n/)
    .map((text, at) => ({ text: text.replace(/^\ufeff/, ""), origin: `${name}, line ${at + 1}:` }))
    .filter(({ text }) => text.trim() !== "" && !text.startsWith("#"));
}

function ofGit(line: Line): string {
  check(line, line.text.replace(/^!/, ""));
  return line.text;
}

/** In rsync the first rule that matches decides, and `!` drops the rules before it. */
function ofRsync(lines: readonly Line[]): string[] {
  const kept = lines.slice(lines.findLastIndex(({ text }) => text === "!") + 1).filter(({ text }) => text[0] !== ";");
  return kept
    .map((line) => {
      const { text, origin } = line;
      if (text.startsWith("!"))
        refuse(`${origin} ${text} is written for git, and other lines for rsync: write + ${text.slice(1)} above them`);
      const { includes, pattern } = ruleOf(text);
      check(line, pattern);
      const patterns = translated(pattern) ?? refuse(`${origin} ${text} has too many **`);
      return patterns.map((each) => (includes ? `!${each}` : each));
    })
    .reverse()
    .flat();
}

/** With --delete, a pattern that silently matches nothing would cost the files that it was meant to protect. */
function check({ text, origin }: Line, pattern: string): void {
  if (/^\.\.?\//.test(pattern))
    refuse(`${origin} ${text} can match nothing: patterns count from the root of the tree, which is written /`);
  if (/^( |$)/.test(pattern) && pattern !== text)
    refuse(`${origin} ${text} can match nothing: it needs a pattern, without a space too many before it`);
  if (isFilterRule(text))
    refuse(
      `${origin} ${text} is a filter rule of rsync, and only "- PATTERN" and "+ PATTERN" are read: write it so, or with \\ before its space if it is a name`,
    );
}

function refuse(sentence: string): never {
  throw new CliError(`${sentence}. Nothing was done.`, EXIT.usage);
}
