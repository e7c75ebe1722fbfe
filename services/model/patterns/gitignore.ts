import { literalsOf, termsOf } from "./gitignore-syntax.js";
import { Glob } from "./glob.js";
import { LiteralIndex } from "./literal-index.js";

/** The size of the cache of results for parent directories. A tree walk asks about the same few parents repeatedly. */
const DIRECTORIES_MAX = 256;
/** Compiled globs are cached up to this total pattern length. Others are compiled for each likely match. */
const COMPILED_LENGTH_MAX = 128 * 1024;
const PAUSE_LINES = 500;

interface Rule {
  /** The rule's line number. Of all rules that match, the last one decides. */
  readonly line: number;
  readonly excludes: boolean;
  readonly isForDirectories: boolean;
  /** Whether the pattern is matched against the whole path. Otherwise it matches the base name, at any depth. */
  readonly isAnchored: boolean;
  readonly pattern: string;
  /** The literal prefix and suffix of the pattern. They reject most paths without running the glob. */
  readonly start: string;
  readonly end: string;
  /** Compiled at the first use: most lines of a long file are never needed. False if it can match nothing. */
  glob?: Glob | false;
}

/**
 * Matches paths against a .gitignore, for both the service and the CLI. Patterns are compiled to `Glob`, which never
 * backtracks. With regular expressions, a caller's pattern could block a replica's event loop.
 */
export class Gitignore {
  /** The rules without wildcards, indexed by `keyOf` for direct lookup. Most lines of a long file are of this kind. */
  private readonly plain = new Map<string, Rule>();
  private readonly wild = new LiteralIndex<Rule>();
  private readonly directories = new Map<string, boolean>();
  private readonly parsing: Generator<undefined>;
  private compiledLength = 0;

  constructor(text: string) {
    this.parsing = this.parse(text);
  }

  /**
   * Whether the entry or one of its ancestors is excluded. The generator yields periodically, so that its caller can
   * let other work run.
   */
  *excludes(path: string, isDirectory: boolean): Generator<undefined, boolean> {
    while (!this.parsing.next().done) yield;
    for (let end = path.indexOf("/"); end > 0; end = path.indexOf("/", end + 1)) {
      const directory = path.slice(0, end);
      const isExcluded = this.directories.get(directory) ?? (yield* this.decide(directory, true)) ?? false;
      if (this.directories.size >= DIRECTORIES_MAX) this.directories.clear();
      this.directories.set(directory, isExcluded);
      if (isExcluded) return true;
    }
    return (yield* this.decide(path, isDirectory)) ?? false;
  }

  /**
   * Reads the lines as a selection, as git does for a sparse checkout: the deepest of the entry and its ancestors that
   * a line matches decides. So a line with `!` can take a file out of a selected directory.
   */
  *includes(path: string, isDirectory: boolean): Generator<undefined, boolean> {
    while (!this.parsing.next().done) yield;
    for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1)) {
      const decision = yield* this.decide(path.slice(0, end), isDirectory || end < path.length);
      if (decision !== undefined) return decision;
    }
    return false;
  }

  /** Like `excludes`, but runs to completion without yielding. */
  has(path: string, isDirectory: boolean): boolean {
    const match = this.excludes(path, isDirectory);
    for (let step = match.next(); ; step = match.next()) if (step.done) return step.value;
  }

  private *parse(text: string): Generator<undefined> {
    for (const [at, line] of text.split("\n").entries()) {
      if ((at + 1) % PAUSE_LINES === 0) yield;
      if (line === "" || line.startsWith("#")) continue;
      const rule = ruleOf(line, at);
      if (rule.start !== rule.pattern) this.wild.add(rule, literalsOf(rule.pattern));
      else this.plain.set(keyOf(rule.pattern, rule.isAnchored, rule.isForDirectories), rule);
    }
  }

  /** Whether the last line that matches the entry itself is one without `!`. Undefined if no line matches. */
  private *decide(path: string, isDirectory: boolean): Generator<undefined, boolean | undefined> {
    const name = path.slice(path.lastIndexOf("/") + 1);
    const plain = this.lastPlain(path, name, isDirectory);
    const candidates = this.wild.candidatesFor(path).filter(({ line, isForDirectories, isAnchored, start, end }) => {
      const text = isAnchored ? path : name;
      if (line < (plain?.line ?? 0) || (isForDirectories && !isDirectory)) return false;
      return text.startsWith(start) && text.endsWith(end);
    });
    for (const rule of candidates.sort((left, right) => right.line - left.line)) {
      const text = rule.isAnchored ? path : name;
      const mayMatch = rule.glob !== undefined || literalsOf(rule.pattern).every((each) => text.includes(each));
      const glob = mayMatch && (rule.glob ?? (yield* this.compile(rule)));
      if (glob && (yield* glob.match(text, false))) return rule.excludes;
      yield;
    }
    return plain?.excludes;
  }

  private lastPlain(path: string, name: string, isDirectory: boolean): Rule | undefined {
    let last: Rule | undefined;
    for (const isForDirectories of isDirectory ? [false, true] : [false])
      for (const key of [keyOf(path, true, isForDirectories), keyOf(name, false, isForDirectories)]) {
        const rule = this.plain.get(key);
        if (rule && rule.line > (last?.line ?? -1)) last = rule;
      }
    return last;
  }

  private *compile(rule: Rule): Generator<undefined, Glob | false> {
    const terms = yield* termsOf(rule.pattern, rule.isAnchored);
    const glob = terms !== undefined && Glob.of(terms);
    if (!glob || this.compiledLength < COMPILED_LENGTH_MAX) rule.glob = glob;
    // Use the pattern's length as an estimate of the compiled glob's size. Cap it, because the parser limits the number
    // of terms, so a very long pattern does not give an equally large glob.
    if (glob) this.compiledLength += Math.min(rule.pattern.length, COMPILED_LENGTH_MAX / 16);
    return glob;
  }
}

const keyOf = (text: string, isAnchored: boolean, isForDirectories: boolean): string =>
  `${Number(isAnchored)}${Number(isForDirectories)}${text}`;

function ruleOf(text: string, line: number): Rule {
  const excludes = !text.startsWith("!");
  const trimmed = withoutTrailingSpaces(excludes ? text : text.slice(1));
  const isForDirectories = trimmed.endsWith("/");
  const named = isForDirectories ? trimmed.slice(0, -1) : trimmed;
  const pattern = named.replace(/^\//, "");
  const [start = ""] = pattern.split(/[*?[\\]/, 1);
  const lastSpecial = Math.max(...[..."*?]\\"].map((each) => pattern.lastIndexOf(each)));
  // Drop a leading slash from the literal suffix. For example, `**/a` also matches the path `a`, which has no slash.
  const end = pattern.slice(lastSpecial + 1).replace(/^\//, "");
  return { line, excludes, isForDirectories, isAnchored: named.includes("/"), pattern, start, end };
}

/** Strips trailing spaces, except a space that is escaped by an odd number of backslashes. */
function withoutTrailingSpaces(text: string): string {
  let end = text.length;
  while (text[end - 1] === " ") end -= 1;
  let backslashes = 0;
  while (text[end - 1 - backslashes] === "\\") backslashes += 1;
  return text.slice(0, end + (backslashes % 2));
}
