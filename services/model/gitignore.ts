import { Glob, GlobError } from "./glob.js";

/** For a line with wildcards. The time to read it grows with the square of its length. */
const LINE_LENGTH_MAX = 1_024;
/** A walk asks for the same few directories again and again. */
const DIRECTORIES_MAX = 256;
/** An escape, a set, stars, or any other character. */
const TOKEN = /\\.|\[[!^]?\]?(?:\\.|\[:[a-z]+:\]|[^\]\\])*\]|\*+|./gsu;

interface Rule {
  readonly excludes: boolean;
  readonly isForDirectories: boolean;
  /** Whether it is about the whole path. Otherwise it is about the last name, at any depth. */
  readonly isAnchored: boolean;
  /** All that it matches begins and ends with these, which spares most paths the glob. */
  readonly start: string;
  readonly end: string;
  /** Undefined when it matches only `start`. */
  readonly pattern: string | undefined;
  /** Compiled at the first use: most lines of a long file are never needed. False if it can match nothing. */
  glob?: Glob | false;
}

/**
 * The one matcher for the lines of a .gitignore, in the service and in the command. It uses globs: with regular
 * expressions, a caller's line could hold the event loop of a replica.
 */
export class Gitignore {
  /** The last line first: it decides. */
  private readonly rules: readonly Rule[];
  private readonly directories = new Map<string, boolean>();

  /** Throws GlobError. */
  constructor(text: string) {
    const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
    if (lines.some(isTooLong)) throw new GlobError(`has a pattern of more than ${LINE_LENGTH_MAX} characters`);
    this.rules = lines.map(ruleOf).reverse();
  }

  /** Whether an entry is excluded, by itself or with a directory above it. It pauses as `Glob.match` does. */
  *excludes(path: string, isDirectory: boolean): Generator<undefined, boolean> {
    for (let end = path.indexOf("/"); end > 0; end = path.indexOf("/", end + 1)) {
      const directory = path.slice(0, end);
      const isExcluded = this.directories.get(directory) ?? (yield* this.decide(directory, true));
      if (this.directories.size >= DIRECTORIES_MAX) this.directories.clear();
      this.directories.set(directory, isExcluded);
      if (isExcluded) return true;
    }
    return yield* this.decide(path, isDirectory);
  }

  /** As `excludes`, without pauses. */
  has(path: string, isDirectory: boolean): boolean {
    const match = this.excludes(path, isDirectory);
    for (let step = match.next(); ; step = match.next()) if (step.done) return step.value;
  }

  private *decide(path: string, isDirectory: boolean): Generator<undefined, boolean> {
    const name = path.slice(path.lastIndexOf("/") + 1);
    for (const rule of this.rules) {
      const { excludes, isForDirectories, isAnchored, start, end, pattern } = rule;
      const text = isAnchored ? path : name;
      if ((isForDirectories && !isDirectory) || !text.startsWith(start) || !text.endsWith(end)) continue;
      if (pattern) rule.glob ??= compiled(pattern);
      if (pattern ? rule.glob && (yield* rule.glob.match(text, false)) : text === start) return excludes;
      yield;
    }
    return false;
  }
}

function ruleOf(line: string): Rule {
  const tokens: string[] = line.match(TOKEN) ?? [];
  while (tokens.at(-1) === " ") tokens.pop();
  const excludes = tokens[0] !== "!";
  if (!excludes) tokens.shift();
  const isForDirectories = tokens.at(-1) === "/";
  if (isForDirectories) tokens.pop();
  const isAnchored = tokens.includes("/");
  if (tokens[0] === "/") tokens.shift();
  const plain = (some: readonly string[]): string => some.map((each) => each.replace(/^\\(?=.)/s, "")).join("");
  const [first, last] = [tokens.findIndex(isWild), tokens.findLastIndex(isWild)];
  const rule = { excludes, isForDirectories, isAnchored };
  if (first < 0) return { ...rule, start: plain(tokens), end: "", pattern: undefined };
  const glob = tokens.map((token, at) => {
    if (!isWild(token)) return plain([token]).replace(/^[!-.:-@[-`{-~]$/, "\\$&");
    if (token.startsWith("[")) return withoutBackwardRanges(token);
    if (!token.startsWith("**")) return token;
    const isWholeName = (tokens[at - 1] ?? "/") === "/" && (tokens[at + 1] ?? "/") === "/";
    // At the end, two stars stand for all in a directory, and not for that itself.
    return !isWholeName || !isAnchored ? "*" : at === tokens.length - 1 ? "**/*" : "**";
  });
  // Two stars may stand for no name, and then take the slash behind them along.
  const end = plain(tokens.slice(last + 1)).replace(/^\//, "");
  return { ...rule, start: plain(tokens.slice(0, first)), end, pattern: glob.join("") };
}

const isWild = (token: string): boolean => /^(\*|\?|\[.)/s.test(token);

export const isTooLong = (line: string): boolean => line.length > LINE_LENGTH_MAX && /[*?[]/.test(line);

/** In git, a range such as `a-Z` matches only its first character. */
const withoutBackwardRanges = (set: string): string =>
  set.replace(/^\[[!^]?|\[:[a-z]+:\]|(\\?(.))(?:-(?!\]$)\\?(.))?/gsu, (all, first, low, high) =>
    high && high.codePointAt(0) < low.codePointAt(0) ? `${first}-${first}` : all,
  );

/** In git, a line with an unknown class matches nothing. */
function compiled(pattern: string): Glob | false {
  try {
    return Glob.parse(pattern);
  } catch (error) {
    if (error instanceof GlobError) return false;
    throw error;
  }
}
