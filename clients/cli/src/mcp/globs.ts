/**
 * Parses and matches the globs that agents pass to tools. It uses the service's matcher, whose running time grows only
 * with the length of the path, so no glob can stall the process.
 */

import { z } from "zod";
import { comparable } from "#services/model/paths/spelling.js";
import { Glob, GlobError } from "#services/model/patterns/glob.js";
import type { CommandContext } from "../command-context.js";
import { CliError } from "../failure.js";
import { TreeNames } from "../tree-names.js";
import { optional, TEXT } from "./tool.js";

const GLOB_LENGTH_MAX = 1_024;
const GLOBS_MAX = 100;

export const GLOB = TEXT.min(1).max(GLOB_LENGTH_MAX);
export const GLOBS = optional(z.array(GLOB).max(GLOBS_MAX));
export const EXCLUDE = GLOBS.describe(
  "Globs to leave out, with all below them. One without / matches names at any depth: node_modules, *.min.js",
);

/** Strips a leading "./" or "/" and a trailing "/", and normalizes to NFC, like paths. */
export function plainGlob(typed: string): string {
  const names = typed
    .normalize("NFC")
    .replace(/^(\.?\/)+|\/$/g, "")
    .split("/");
  if (/^!(?!\()/.test(typed)) throw refusal(typed, "begins with !: use exclude, or write \\! for the character");
  if (names.some((name) => ["", ".", ".."].includes(name)))
    throw refusal(typed, "can never match: no path has //, or the name . or ..");
  return names.join("/");
}

/** Parses a glob. Parentheses without `|` or an extglob operator are literal, as in `photos (2020)`. */
export function parsed(glob: string): Glob {
  try {
    return Glob.parse(comparable(glob).replace(/(?<![?*+@!\\])\(([^()|\\]*)\)/g, "\\($1\\)"));
  } catch (error) {
    throw error instanceof GlobError ? refusal(glob, error.message) : error;
  }
}

/**
 * Returns a predicate: whether a glob matches a path or one of its ancestors. As in .gitignore, a glob without a slash
 * matches at any depth.
 */
export function filterOf(globs: readonly string[]): (relative: string) => boolean {
  const filters = globs.map((typed) => {
    const glob = parsed(plainGlob(typed));
    return typed.slice(0, -1).includes("/")
      ? (relative: string) => glob.matches(comparable(relative), true)
      : (relative: string) => relative.split("/").some((name) => glob.matches(comparable(name)));
  });
  return (relative) => filters.some((matches) => matches(relative));
}

/**
 * Returns what must be listed to find all matches of a glob: the directory before the first wildcard, and whether its
 * subdirectories are needed. For example, `src/*.ts` gives `src`, not recursive.
 */
export function reachOf(glob: string): { directory: string; recursive: boolean } {
  // In a glob such as `a/x|b/y`, the alternatives may begin with different directories. So keep a glob with `|` in one
  // piece, which gives an empty `directory`.
  const names = glob.includes("|") ? [glob] : glob.split("/");
  const wild = names.findIndex((name) => /[*?[\]{}()"\\]/.test(name));
  const directories = names.splice(0, wild < 0 ? names.length - 1 : wild);
  return { directory: directories.join("/"), recursive: /\/|\*\*/.test(names.join("/")) };
}

/** Refuses an exclude that begins with the path of its tree, as the paths of the tools do. It would match nothing. */
export async function checkExcludes(
  context: CommandContext,
  path: string,
  globs: readonly string[] = [],
): Promise<void> {
  const names = new TreeNames(context, { path });
  for (const glob of globs) {
    const why = await names.whyMistaken(glob, "");
    if (why) throw refusal(glob, why);
  }
}

const refusal = (glob: string, problem: string): CliError =>
  new CliError(`The glob ${JSON.stringify(glob)} ${problem}.`);
