import { ArgumentInvalidError } from "../../errors/index.js";
import { groupInSlices, mapInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { isBelow, isWithin, treesAbove } from "../../model/paths/path.js";
import { comparable } from "../../model/paths/spelling.js";
import { DEEP, globIn, isOfName, meaningsOf, splitExclude } from "../../model/patterns/exclude.js";
import type { Gitignore } from "../../model/patterns/gitignore.js";
import { Glob, GlobError } from "../../model/patterns/glob.js";
import { gitignoreIn } from "./parsed-gitignores.js";

/**
 * The question put to a matcher:
 *
 * - `entry`: does this path match, whatever its type?
 * - `directory`: does this path match, given that it is a directory?
 * - `below`: does everything below this directory match?
 */
type Asked = "entry" | "directory" | "below";

interface Matcher {
  (relative: string, asked: Asked): Generator<undefined, boolean>;
  /** The directory to which the pattern is relative. The default is `PathScope.path`. */
  readonly tree?: string | undefined;
  /** Whether a match of a directory implies a match of everything below that directory. */
  readonly hasBelow: boolean;
}

/**
 * Builds a matcher for a glob. It tolerates a leading "./" or "/", and decomposed Unicode (NFD) as macOS produces it.
 */
function matcherOf(body: string): Matcher {
  const isDeep = body.startsWith(DEEP);
  const typed = globIn(body);
  const text = comparable(typed.normalize("NFC"));
  const negations = /^(!(?!\())*/.exec(text)?.[0].length ?? 0;
  const rest = text.slice(negations);
  // Refuse a glob such as "/" or "!". It most likely comes from an empty shell variable in "$DIR/" or "!$NAME".
  if (/^\/*$/.test(rest)) throw new GlobError("names nothing: write . for the whole tree");
  const names = rest.replace(/^(\.?\/)+|^\.$/, "").split("/");
  const hasBelow = isDeep || names.at(-1) !== "*";
  while (names.at(-1) === "") names.pop();
  if (names.some((name) => ["", ".", ".."].includes(name)) || /\p{Cc}/u.test(typed))
    throw new GlobError("can never match: no path has //, the name . or .., or a control character");
  const plain = names.join("/");
  const glob = Glob.parse(plain || "**");
  const isNegated = negations % 2 === 1;
  // The pattern is also tried as a literal path, since names such as "photos (2020)" or "!urgent" contain glob syntax.
  const matcher = function* (relative: string) {
    const isMatch = isWithin(relative, plain) || (yield* glob.match(relative, hasBelow));
    return isMatch !== isNegated || isWithin(relative, text);
  };
  const atAnyDepth = function* (relative: string) {
    for (const name of relative.split("/")) if (yield* matcher(name)) return true;
    return false;
  };
  return Object.assign(isDeep && isOfName(typed) ? atAnyDepth : matcher, { hasBelow: hasBelow && !isNegated });
}

/**
 * Builds a matcher for the lines of a `.gitignore`. Unlike in git, the pattern `build/` matches only the contents of
 * `build`, and never the path `build` itself.
 *
 * Git's rule depends on whether `build` is a directory, which some callers do not know. Two callers could then disagree
 * about a regular file named `build`. If the scan that records the tree skipped that file, but a restore included it,
 * the restore would find no revision of the file and could delete it.
 */
function matcherOfLines(lines: Gitignore, field: string): Matcher {
  const matcher = function* (relative: string, asked: Asked) {
    if (field === "include") return yield* lines.includes(relative, asked !== "entry");
    if (asked !== "below" && !(yield* lines.excludes(relative, false))) return false;
    return asked === "entry" || (yield* lines.excludes(relative, true));
  };
  return Object.assign(matcher, { hasBelow: true });
}

const matchersOf = (globs: readonly string[], field: string): Promise<Matcher[]> =>
  mapInSlices(globs, (glob) => {
    const { tree, body } = splitExclude(glob);
    const lines = gitignoreIn(body);
    try {
      return Object.assign(lines ? matcherOfLines(lines, field) : matcherOf(body), { tree });
    } catch (error) {
      if (!(error instanceof GlobError)) throw error;
      throw new ArgumentInvalidError({
        field,
        problem: `has the glob ${JSON.stringify(glob)}, which ${error.message}`,
      });
    }
  });

/** The paths that a restore, an undo or an export is about. */
export interface PathScope {
  readonly path: string;
  readonly tree: boolean;
  /** Relative to `path`. */
  readonly include: readonly string[];
  readonly exclude: readonly string[];
}

/**
 * Selects the paths of a scope. Globs are parsed at their first use, which throws ARGUMENT_INVALID for an invalid one.
 */
export class TreeGlobs {
  /** By the trees to which they are relative. A scope may have the excludes of thousands of schedules below it. */
  private readonly matchers: { [Field in "include" | "exclude"]?: Promise<Map<string, Matcher[]>> } = {};
  /** For each include with two meanings, the globs that read it as a .gitignore would. */
  private deeper: readonly (readonly [glob: string, TreeGlobs])[] | undefined;

  constructor(private readonly scope: PathScope) {}

  /** Throws ARGUMENT_INVALID for a glob that is refused. */
  static async check(globs: readonly string[], field: string): Promise<void> {
    await matchersOf(globs, field);
  }

  /**
   * Whether `path` is in the scope. `isDirectory` matters only for negated `.gitignore` lines that end in a slash,
   * which re-include directories but not files.
   */
  selects(path: string, isDirectory = false): boolean | Promise<boolean> {
    const { path: top, tree, include, exclude } = this.scope;
    // Globs are matched against paths relative to `top`, so no glob can match `top` itself. It is therefore selected
    // unless there are include globs. For example, a restore of `a` that includes only `*.txt` must not bring back a
    // regular file that was once at the path `a`.
    if (path === top) return include.length === 0;
    if (!tree || !isBelow(path, top)) return false;
    return include.length + exclude.length === 0 || this.matches(path, isDirectory ? "directory" : "entry");
  }

  /**
   * Whether everything below the directory `path` is excluded, so that a walk need not list it. `path` must lie below
   * the scope's own path.
   */
  excludesAllBelow(path: string): boolean | Promise<boolean> {
    return this.scope.exclude.length > 0 && this.some("exclude", path, "below");
  }

  private async matches(path: string, asked: Asked): Promise<boolean> {
    const isIncluded = this.scope.include.length === 0 || (await this.some("include", path, asked));
    if (!isIncluded) await this.refuseTwoMeanings(path, asked);
    return isIncluded && !(await this.some("exclude", path, asked));
  }

  /**
   * A shell matches `*.txt` at the top only, and a .gitignore at any depth. The first reading may leave files out of an
   * archive or a restore, and the second may expose, overwrite or delete more than was meant. So this throws if the
   * reading decides about `path`. That shows that `path` exists, so ask only about paths that the caller may read.
   */
  private async refuseTwoMeanings(path: string, asked: Asked): Promise<void> {
    const { scope } = this;
    this.deeper ??= scope.include
      .filter(meaningsOf)
      .map((glob) => [glob, new TreeGlobs({ ...scope, include: [DEEP + glob] })]);
    for (const [glob, globs] of this.deeper) {
      if (!(await globs.matches(path, asked))) continue;
      const { deep, shallow } = meaningsOf(glob) ?? {};
      throw new ArgumentInvalidError({
        field: "include",
        problem: `has the glob "${glob}", which may or may not be meant for deeper paths that this tree has: write "${deep}" for any depth, or "${shallow}" for one level`,
      });
    }
  }

  private async some(field: "include" | "exclude", path: string, asked: Asked): Promise<boolean> {
    const top = this.scope.path;
    this.matchers[field] ??= matchersOf(this.scope[field], field).then((all) =>
      groupInSlices(all, ({ tree = top }) => tree),
    );
    const byTree = await this.matchers[field];
    for (const tree of byTree.size > 1 ? treesAbove(path) : byTree.keys()) {
      const matchers = byTree.get(tree);
      if (!matchers || !isBelow(path, tree)) continue;
      const relative = comparable(path.slice(tree ? tree.length + 1 : 0));
      for (const matcher of matchers) {
        if (asked === "below" && !matcher.hasBelow) continue;
        const match = matcher(relative, asked);
        let step = match.next();
        for (; !step.done; step = match.next()) await yieldIfDue();
        await yieldIfDue();
        if (step.value) return true;
      }
    }
    return false;
  }
}
