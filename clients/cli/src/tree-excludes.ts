/**
 * Builds the exclude list for the commands in which the service walks the tree: capture, status, snapshot, restore,
 * undo and export.
 */
import { SafefileError } from "@safefile/client";
import { GITIGNORE, splitExclude } from "#services/model/patterns/exclude.js";
import { isExcludeWarning } from "#services/model/patterns/foreign-excludes.js";
import type { CommandContext } from "./command-context.js";
import { type ExcludeFlags, hostPathAdvice, patternsOf } from "./excludes.js";
import { CliError, EXIT } from "./failure.js";
import { fromHostPath } from "./host-patterns.js";
import { shellWord, shownName } from "./names.js";

/** Packs .gitignore patterns into one entry of a request's `exclude` list, marked by the GITIGNORE prefix. */
export const gitignoreOf = (patterns: readonly string[]): string[] =>
  patterns.length > 0 ? [GITIGNORE + patterns.join("\n")] : [];

/** The `exclude` of a request for `path`. Warns on stderr of globs that probably do not match what was intended. */
export async function treeExcludes(
  { client, output, signal }: CommandContext,
  path: string,
  { exclude: globs = [], ...flags }: ExcludeFlags,
): Promise<string[]> {
  for (const glob of flags.deleteExtra ? globs : []) {
    const meant = fromHostPath(glob, { path });
    if (meant) throw new CliError(`--exclude ${glob} ${hostPathAdvice(meant)}. Nothing was done.`, EXIT.usage);
  }
  const patterns = await patternsOf({ output, signal }, { path }, flags);
  const exclude = [...globs, ...gitignoreOf(patterns)];
  if (exclude.length === 0) return exclude;
  const warnings = await client.captures.checkExcludes(path, exclude, { signal }).catch((error: unknown) => {
    if (!(error instanceof SafefileError)) throw error;
    // Rethrow only if the replica does not answer. This call merely collects warnings. If the path, a permission or a
    // glob is wrong, the command's main call fails next and reports that.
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
    ...exclude.map((glob) => ` --exclude=${shellWord(glob)}`),
    ...excludeFrom.map((file) => ` --exclude-from=${shellWord(file)}`),
  ].join("");

/**
 * Prints the excludes that the service added from a capture schedule, so that the user does not assume those paths were
 * stored. `used` is the list that the service applied: `asked`, followed by the additions.
 */
export function noteStored({ output }: CommandContext, used: readonly string[], asked: readonly string[]): void {
  const stored = used.slice(asked.length);
  if (stored.length > 0) output.note(`It leaves out what a schedule excludes: ${stored.map(excludeText).join(", ")}.`);
}

/** Summarizes one entry of an `exclude` list for text output. `--json` shows the full entry. */
export function excludeText(entry: string): string {
  const { tree, body: rest } = splitExclude(entry);
  const lines = rest.split("\n").length;
  const what = rest.startsWith(GITIGNORE)
    ? `${lines} ${lines === 1 ? "pattern" : "patterns"} of a file`
    : rest.startsWith("sha256://")
      ? "the patterns of a long file"
      : shellWord(rest);
  return tree === undefined ? what : `${what} in ${shownName(tree || ".")}`;
}
