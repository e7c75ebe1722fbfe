/** The excludes of the commands whose tree the service walks: capture, status, snapshot, restore, undo and export. */
import { SafefileError } from "@safefile/client";
import { GITIGNORE, splitExclude } from "#services/model/exclude.js";
import { isExcludeWarning } from "#services/model/foreign-excludes.js";
import type { CommandContext } from "./command-context.js";
import { type ExcludeFlags, hostPathAdvice, patternsOf } from "./excludes.js";
import { CliError, EXIT } from "./failure.js";
import { fromHostPath } from "./host-patterns.js";
import { shellWord, shownName } from "./names.js";

/** The entries of `exclude` for the lines of a .gitignore. */
export const gitignoreOf = (patterns: readonly string[]): string[] =>
  patterns.length > 0 ? [GITIGNORE + patterns.join("\n")] : [];

/** The `exclude` of a request for `path`. Warns on stderr of globs that do something else than it seems. */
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
    if (error.status === "UNIMPLEMENTED" && patterns.length > 0)
      throw new CliError("This replica is too old for --exclude-from. Nothing was done; upgrade it.", EXIT.usage);
    // The command's own call says what is wrong with the path, the rights or a glob.
    if (error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED") throw error;
    return error.status === "RESOURCE_EXHAUSTED" ? ["The replica is too busy to try the excludes."] : [];
  });
  for (const warning of withoutRepeats(warnings)) output.doubt(path, `Warning: ${warning}`);
  return exclude;
}

/** Without the warnings on the text of excludes: `treeExcludes` names the same ones, with their files and lines. */
export const withoutRepeats = (warnings: readonly string[] = []): string[] =>
  warnings.filter((each) => !isExcludeWarning(each));

/** The flags again, for a command that a person may paste. */
export const excludeWords = ({ exclude = [], excludeFrom = [] }: ExcludeFlags): string =>
  [
    ...exclude.map((glob) => ` --exclude=${shellWord(glob)}`),
    ...excludeFrom.map((file) => ` --exclude-from=${shellWord(file)}`),
  ].join("");

/** Nobody must take a path for stored that a schedule has left out. `used` are the excludes that the service has used. */
export function noteStored({ output }: CommandContext, used: readonly string[], asked: readonly string[]): void {
  const stored = used.slice(asked.length);
  if (stored.length > 0) output.note(`It leaves out what a schedule excludes: ${stored.map(excludeText).join(", ")}.`);
}

/** An entry of `exclude` in a few words. `--json` has all of it. */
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
