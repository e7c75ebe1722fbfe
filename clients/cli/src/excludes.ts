import { type IsExcluded, NONE_EXCLUDED } from "@safefile/client/internal/sync/excluded";
import { comparable, rawTextOf, spelled } from "#services/model/paths/spelling.js";
import { LINES_BYTES_MAX } from "#services/model/patterns/exclude.js";
import { whyForeign } from "#services/model/patterns/foreign-excludes.js";
import { Gitignore } from "#services/model/patterns/gitignore.js";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { fromHostPath, type PatternRoot } from "./host-patterns.js";
import { readUpTo } from "./local-content.js";
import { sourceName } from "./local-source.js";
import { isFilterRule, isOfRsync, ruleOf, translated } from "./rsync-patterns.js";
import { TreeNames } from "./tree-names.js";

export interface ExcludeFlags {
  readonly exclude?: readonly string[];
  readonly excludeFrom?: readonly string[];
  readonly delete?: boolean;
  readonly deleteExtra?: boolean;
}

/** A line of an exclude file, or the value of an option. `origin` is its location, for messages. */
interface Line {
  readonly text: string;
  readonly origin: string;
  /**
   * Whether the line comes from one of git's own files, such as `.gitignore`. If such a line probably does not match
   * what its author meant, the command only warns, even where other lines make it fail.
   */
  readonly isOfGit?: boolean;
  readonly isOption?: boolean;
}

const OUTSIDE = "can match nothing: patterns count from the root of the tree, which is written /";
/** Matches what only the API's globs have, besides the braces that `whyForeign` finds: `@(a|b)` and `{1..9}`. */
const OF_GLOBS = /(?<!\\)(?:[@+!]\([^()]*\)|[*?]\([^()|]*\|[^()]*\)|\{\w+\.\.\w+\})/;
const TOO_LONG = "that is the limit of an exclude file, so use wildcards, or exclude whole directories";
/**
 * Matches a line ending: LF, CRLF or a lone CR. macOS has files named `Icon\r`, which exclude files write as `Icon[\r]`
 * or as `Icon\r\r\n`. In those two forms the CR is part of the pattern.
 */
const LINE_END = /\r?\n|\r(?!\r?\]|(?<=Icon\r)\r\n)/;

/** The matcher of the patterns that `flags` give. */
export const excludesOf = async (
  context: CommandContext,
  root: PatternRoot,
  flags: ExcludeFlags,
): Promise<IsExcluded> => matcherOf(await patternsOf(context, root, flags));

/** Builds a matcher from patterns in the syntax of .gitignore. The last pattern that matches a path decides. */
export function matcherOf(patterns: readonly string[]): IsExcluded {
  if (patterns.length === 0) return NONE_EXCLUDED;
  const rules = new Gitignore(patterns.map(comparable).join("\n"));
  return (relative, isDirectory) => rules.has(comparable(relative), isDirectory);
}

/**
 * Merges exclude files (in the syntax of git or rsync) and `--exclude` options into one list of .gitignore patterns, in
 * NFC and without comments. Patterns from files come first. Refuses a pattern that probably does not match what
 * its author intended.
 */
export async function patternsOf(context: CommandContext, root: PatternRoot, flags: ExcludeFlags): Promise<string[]> {
  const { signal, output } = context;
  const { exclude = [], excludeFrom = [] } = flags;
  const warn = (sentence: string): void => output.doubt(root.path, `Warning: ${sentence}.`);
  const files: Line[][] = [];
  for (const file of excludeFrom) {
    const isOfGit = /(\.gitignore|\binfo\/exclude|\bgit\/ignore)$/.test(file);
    const bytes = await readUpTo(file, signal, LINES_BYTES_MAX, TOO_LONG);
    files.push(linesIn(bytes, sourceName(file)).map((line) => ({ ...line, isOfGit })));
  }
  const options = optionLines("--exclude", exclude, files.length > 0);

  for (const sentence of await checkLines(context, root, [...files.flat(), ...options], flags)) warn(sentence);
  return [
    ...patternsIn(files, warn),
    ...patternsIn(
      options.map((line) => [line]),
      warn,
    ),
  ].map(normalized);
}

/** Validates the values of `--include`, and returns them as .gitignore patterns. */
export async function includePatternsOf(
  context: CommandContext,
  root: PatternRoot,
  include: readonly string[],
): Promise<string[]> {
  const lines = optionLines("--include", include, false);
  for (const { text, origin } of lines)
    if (isOfRsync(text.replace(/^!/, ""))) refuse(`${origin} ${text} is a rule of rsync`);
  await checkLines(context, root, lines);
  return include.map(normalized);
}

/**
 * The one check of the patterns of all commands. It refuses a line for which it can say what to write instead, unless
 * that line is git's. Returns the warnings about the other doubtful lines.
 */
async function checkLines(
  context: CommandContext,
  root: PatternRoot,
  lines: readonly Line[],
  flags: ExcludeFlags = {},
): Promise<string[]> {
  const names = new TreeNames(context, root);
  const warnings: string[] = [];
  for (const { text, origin, isOption, isOfGit } of lines) {
    if (text.startsWith(";") && !isOption) continue;
    const { pattern } = ruleOf(text.replace(/^!/, ""));
    const useless = whyUseless(pattern);
    const meant = fromHostPath(pattern, root);
    const prefix = /^(!|\+ )?/.exec(text)![0];
    const why =
      useless ??
      (meant && hostPathAdvice(prefix + meant)) ??
      whyForeign(pattern) ??
      (await names.whyMistaken(pattern, prefix));
    if (!why) continue;
    const sentence = `${origin} ${spelled(text).slice(0, 200)} ${why}`;
    // A useless line has no other spelling. But a deletion could take the files that it was meant to protect.
    if (!isOfGit && (!useless || isOption || flags.delete || flags.deleteExtra)) refuse(sentence);
    warnings.push(sentence);
  }
  return warnings;
}

/**
 * Refuses values of an option that have no effect in the syntax of .gitignore. Most come from an empty shell variable,
 * as in "$DIR/", or are written as globs. `followsLines` says that the patterns of a file come before them.
 */
function optionLines(origin: string, texts: readonly string[], followsLines: boolean): Line[] {
  for (const text of texts) {
    const pattern = ruleOf(text.replace(/^!/, "")).pattern;
    const names = pattern.replace(/^\/|\/$/g, "").split("/");
    if (text.includes("\n")) refuse(`${origin} takes one pattern, and no line break: repeat the option`);
    if (text.startsWith("#")) refuse(`${origin} ${text} would be a comment: write \\${text}`);
    if (/^\.\/[^./]/.test(pattern)) refuse(`${origin} ${text} ${OUTSIDE}: write ${text.replace("./", "/")}`);
    if (names.some((name) => /^\.{0,2}$/.test(name)))
      refuse(`${origin} ${text} ${OUTSIDE}, and no path has //, . or ..`);
    if (OF_GLOBS.test(text))
      refuse(`${origin} ${text} is a glob of Bash: repeat the option for each choice, or put \\ before a plain ( or {`);
  }
  if (!followsLines && texts[0]?.startsWith("!"))
    refuse(`${origin} ${texts[0]} is an exception, and no pattern comes before it. For a name, write \\${texts[0]}`);
  return texts.map((text) => ({ text, origin, isOption: true }));
}

const normalized = (pattern: string): string => (isWellFormed(pattern) ? pattern.normalize("NFC") : spelled(pattern));

const isWellFormed = (text: string): boolean => !/\p{Surrogate}/u.test(text);

/**
 * Returns the reason why a pattern probably misses its intended files, or undefined. These checks apply to both git's
 * and rsync's syntax.
 */
function whyUseless(pattern: string): string | undefined {
  if (/^\.\.\/|^\.\/[/*]*$/.test(pattern)) return OUTSIDE;
  return isWellFormed(pattern) ? undefined : "is not in UTF-8, and matches only names with the same bytes";
}

const hostPathAdvice = (meant: string): string =>
  `does not match that path of this host, since patterns count from the root of the tree: write ${meant}`;

/**
 * Converts lists of lines to .gitignore patterns. Each list is in the syntax of either git or rsync. The rsync lists
 * are concatenated before the conversion, because rsync treats all its rules as one list.
 */
function patternsIn(lists: readonly (readonly Line[])[], warn: (sentence: string) => void): string[] {
  const forRsync = lists.filter(isForRsync);
  const forGit = lists.filter((lines) => !forRsync.includes(lines));
  return [...forGit.flat().map((line) => ofGit(line, warn)), ...ofRsync(forRsync.flat())];
}

/**
 * Whether a list of lines is in rsync's syntax. Normally a single line that only rsync understands, such as `- *.o`,
 * decides that. A file with one of git's names, such as `.gitignore`, counts as rsync only if every line begins with
 * `- ` or `+ `.
 */
const isForRsync = (lines: readonly Line[]): boolean =>
  lines[0]?.isOfGit ? lines.every(({ text }) => /^[-+] \S/.test(text)) : lines.some(({ text }) => isOfRsync(text));

function linesIn(bytes: Buffer, name: string): Line[] {
  // In UTF-16, no pattern would match, and --delete would then delete what the file is meant to protect.
  if (bytes.includes(0)) refuse(`${name} has a zero byte, so it is not in UTF-8: save the file as UTF-8`);
  // Keep bytes that are not valid UTF-8, as git and rsync do, because file names may contain them.
  return rawTextOf(bytes)
    .split(LINE_END)
    .map((text, at) => ({ text: text.replace(/^\ufeff/, ""), origin: `${name}, line ${at + 1}:` }))
    .filter(({ text }) => text.trim() !== "" && !text.startsWith("#"));
}

function ofGit(line: Line, warn: (sentence: string) => void): string {
  const { text, origin, isOfGit, isOption } = line;
  // A line of a file may be in tar's form `./a` or in rsync's form `- a`. Convert those to git's `/a` and `a`.
  const meant = isOption ? text : text.replace(/^- (?=\S)/, "").replace(/^(!?)\.(?=\/+[^/*]|\/\*[^/*])/, "$1");
  if (meant !== text) warn(`${origin} ${text} would match nothing in git, and is read as ${meant}`);
  else if (isOfGit && (isFilterRule(text) || text.startsWith("+ ")))
    warn(`${origin} ${text} is a rule of rsync, and is read as a name`);
  else if (isOption || isFilterRule(text)) check(line, text.replace(/^!/, ""));
  return meant;
}

/**
 * Converts rsync rules to .gitignore patterns. The order is reversed, because the first match decides in rsync and the
 * last match in git. A line with only `!` discards the rules before it.
 */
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

/** Rejects a pattern that can match nothing. With --delete, the files that it was meant to protect would be deleted. */
function check({ text, origin }: Line, pattern: string): void {
  if (/^\.\.?\//.test(pattern)) refuse(`${origin} ${text} ${OUTSIDE}`);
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
