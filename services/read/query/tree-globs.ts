import { setImmediate as nextTurn } from "node:timers/promises";
import { ArgumentInvalidError } from "../../errors/index.js";
import { Glob, GlobError } from "../../model/glob.js";
import { isBelow, isWithin } from "../../model/path.js";

/** A request may have 200 long globs. After this much matching, the event loop gets a turn. */
const TURN_MS = 5;

interface Matcher {
  (relative: string): boolean;
  /** Whether it also matches all below a path that it matches. */
  readonly hasBelow: boolean;
}

/** A matcher for a glob as people type it: with "./" or "/" in front, or with the decomposed letters of macOS. */
function matcherOf(typed: string): Matcher {
  const text = typed.normalize("NFC");
  const negations = /^(!(?!\())*/.exec(text)?.[0].length ?? 0;
  const rest = text.slice(negations);
  // This is what an empty variable leaves of "$DIR/" or "!$NAME".
  if (/^\/*$/.test(rest)) throw new GlobError("names nothing: write . for the whole tree");
  const names = rest.replace(/^(\.?\/)+|^\.$/, "").split("/");
  const hasBelow = names.at(-1) !== "*";
  while (names.at(-1) === "") names.pop();
  if (names.some((name) => ["", ".", ".."].includes(name)) || /\p{Cc}/u.test(rest))
    throw new GlobError("can never match: no path has //, the name . or .., or a control character");
  const plain = names.join("/");
  const glob = Glob.parse(plain || "**");
  // A name such as "photos (2020)" or "!urgent" also stands for itself.
  const matches = (relative: string): boolean => isWithin(relative, plain) || glob.matches(relative, hasBelow);
  const isNegated = negations % 2 === 1;
  const matcher = (relative: string): boolean => matches(relative) !== isNegated || isWithin(relative, text);
  return Object.assign(matcher, { hasBelow: hasBelow && !isNegated });
}

const matchersOf = (globs: readonly string[], field: string): Matcher[] =>
  globs.map((glob) => {
    try {
      return matcherOf(glob);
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

/** Selects the paths of a scope. */
export class TreeGlobs {
  private readonly included: readonly Matcher[];
  private readonly excluded: readonly Matcher[];
  private spentMs = 0;

  /** Throws ARGUMENT_INVALID for a glob that is refused. */
  constructor(private readonly scope: PathScope) {
    this.included = matchersOf(scope.include, "include");
    this.excluded = matchersOf(scope.exclude, "exclude");
  }

  /** Throws as the constructor does. */
  static check(globs: readonly string[], field: string): void {
    matchersOf(globs, field);
  }

  /** Await one answer before the next question: only then do the turns of the event loop come in time. */
  selects(path: string): boolean | Promise<boolean> {
    const { path: top, tree } = this.scope;
    // The path of the tree may have been a file at the point. It has no relative name for the globs.
    if (path === top) return this.included.length === 0;
    if (!tree || !isBelow(path, top)) return false;
    return this.included.length + this.excluded.length === 0 || this.matches(path.slice(top ? top.length + 1 : 0));
  }

  /** Whether a walk can leave out the entries of the directory `path`, which lies below the top. */
  excludesAllBelow(path: string): boolean {
    const relative = path.slice(this.scope.path ? this.scope.path.length + 1 : 0);
    return this.excluded.some((matches) => matches.hasBelow && matches(relative));
  }

  private async matches(relative: string): Promise<boolean> {
    const isIncluded = this.included.length === 0 || (await this.some(this.included, relative));
    return isIncluded && !(await this.some(this.excluded, relative));
  }

  private async some(matchers: readonly Matcher[], relative: string): Promise<boolean> {
    for (const matches of matchers) {
      if (this.spentMs > TURN_MS) this.spentMs = await nextTurn(0);
      const startMs = performance.now();
      const isMatch = matches(relative);
      this.spentMs += performance.now() - startMs;
      if (isMatch) return true;
    }
    return false;
  }
}
