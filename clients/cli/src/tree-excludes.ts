/**
 * Builds the exclude list for the commands in which the service walks the tree: capture, status, snapshot, restore,
 * undo and export.
 */
import { SafefileError } from "@safefile/client";
import { GITIGNORE, splitExclude } from "#services/model/patterns/exclude.js";
import { isExcludeWarning } from "#services/model/patterns/foreign-excludes.js";
import type { CommandContext } from "./command-context.js";
import { type ExcludeFlags, includePatternsOf, patternsOf } from "./excludes.js";
import { shellWord, shownName } from "./names.js";
import { isOfRsync } from "./rsync-patterns.js";

/** The service tries at most so many patterns, of up to this length. */
const EXPECTED_MAX = 100;
const EXPECTED_LENGTH_MAX = 1_024;
/** A longer list of patterns is shown as their number. */
const SHOWN_PATTERNS_MAX = 8;
const SHOWN_ENTRIES_MAX = 20;

/** Packs .gitignore patterns into one entry of a request's `exclude` list, marked by the GITIGNORE prefix. */
export const gitignoreOf = (patterns: readonly string[]): string[] =>
  patterns.length > 0 ? [GITIGNORE + patterns.join("\n")] : [];

/** The `include` of a request for `path`. */
export const treeIncludes = async (
  context: CommandContext,
  path: string,
  { include = [] }: { readonly include?: readonly string[] },
): Promise<string[]> => gitignoreOf(await includePatternsOf(context, { path }, include));

/** The `exclude` of a request for `path`. Warns on stderr of patterns that match nothing. */
export async function treeExcludes(context: CommandContext, path: string, flags: ExcludeFlags): Promise<string[]> {
  const { client, output, signal } = context;
  const exclude = gitignoreOf(await patternsOf(context, { path }, flags));
  if (exclude.length === 0) return exclude;
  const expectedPatterns = (flags.exclude ?? [])
    .filter((each) => !each.startsWith("!") && !isOfRsync(each) && each.length <= EXPECTED_LENGTH_MAX)
    .slice(0, EXPECTED_MAX);
  const checked = client.captures.checkExcludes(path, exclude, { expectedPatterns, signal });
  const warnings = await checked.catch((error: unknown) => {
    if (!(error instanceof SafefileError)) throw error;
    // Rethrow only if the replica does not answer. This call merely collects warnings. If the path, a permission or a
    // pattern is wrong, the command's main call fails next and reports that.
    if (error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED") throw error;
    return error.status === "RESOURCE_EXHAUSTED" ? ["The replica is too busy to try the excludes."] : [];
  });
  for (const warning of withoutRepeats(warnings)) output.doubt(path, `Warning: ${warning}`);
  return exclude;
}

/**
 * Filters the warnings in an answer of the service. Those about exclude patterns are dropped, because `treeExcludes`
 * has already printed them.
 */
export const withoutRepeats = (warnings: readonly string[] = []): string[] =>
  warnings.filter((each) => !isExcludeWarning(each));

/** The exclude options as shell words, for a proposed command. */
export const excludeWords = ({ exclude = [], excludeFrom = [] }: ExcludeFlags): string =>
  [
    ...exclude.map((pattern) => ` --exclude=${shellWord(pattern)}`),
    ...excludeFrom.map((file) => ` --exclude-from=${shellWord(file)}`),
  ].join("");

/**
 * Prints the excludes that the service added from a capture schedule, so that the user does not assume those paths were
 * stored. `used` is the list that the service applied: `asked`, followed by the additions.
 */
export function noteStored({ output }: CommandContext, used: readonly string[], asked: readonly string[]): void {
  const stored = used.slice(asked.length);
  if (stored.length > 0) output.note(`It leaves out what a schedule excludes: ${storedText(stored)}.`);
}

/** Summarizes the excludes that come from schedules. A tree may have thousands of schedules below it. */
export function storedText(stored: readonly string[]): string {
  const more = stored.length > SHOWN_ENTRIES_MAX ? ", and more, which `safefile schedules` lists" : "";
  return stored.slice(0, SHOWN_ENTRIES_MAX).map(excludeText).join(", ") + more;
}

/** Summarizes one entry of an `exclude` list for text output. `--json` shows the full entry. */
export function excludeText(entry: string): string {
  const { tree, body: rest } = splitExclude(entry);
  const lines = rest.startsWith(GITIGNORE) ? rest.slice(GITIGNORE.length).split("\n") : undefined;
  const listed =
    lines && (lines.length > SHOWN_PATTERNS_MAX ? `${lines.length} patterns` : lines.map(shellWord).join(" "));
  const what = listed ?? (rest.startsWith("sha256://") ? "the patterns of a long file" : `the glob ${shellWord(rest)}`);
  return tree === undefined ? what : `${what} in ${shownName(tree || ".")}`;
}
