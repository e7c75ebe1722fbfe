/**
 * Parses a pattern of a .gitignore into *terms*, the syntax nodes of a glob (glob-syntax.ts). A pattern may have any
 * length, so the parser takes linear time, and yields periodically.
 */

import { PATH_BYTES_MAX } from "../paths/path-problem.js";
import { ANY_TEXT, CLASSES, choice, codePointOf, literal, ONE, SLASH, STAR, type Term } from "./glob-syntax.js";

const PAUSE_TOKENS = 10_000;
/**
 * A pattern with more terms than this cannot match any path, so the parser gives up. At most two wildcards (`**` and
 * `*`) can follow each other, so at least every third term consumes a character of the path.
 */
const TERMS_MAX = 3 * (PATH_BYTES_MAX + 1);
const DIRECTORIES = choice([], [ANY_TEXT, literal("/")]);

/**
 * Parses a pattern; undefined if it can match no path. `**` crosses directories only if the pattern `isAnchored`, that
 * is, matched against the whole path.
 */
export function* termsOf(pattern: string, isAnchored: boolean): Generator<undefined, Term[] | undefined> {
  const terms: Term[] = [];
  const tokens = /\*+|\\?(.)/suy;
  // After one unclosed `[`, treat the others as literals: scanning for each closing bracket would be quadratic.
  let hasSets = true;
  for (let count = 1, found = tokens.exec(pattern); found; count++, found = tokens.exec(pattern)) {
    if (terms.length > TERMS_MAX) return undefined;
    if (count % PAUSE_TOKENS === 0) yield;
    const [token, character] = found;
    const next = pattern[tokens.lastIndex];
    const isWholeName = (pattern[found.index - 1] ?? "/") === "/" && (next ?? "/") === "/";
    if (token === "[" && hasSets) {
      const set = yield* setAt(pattern, found.index);
      terms.push(set?.term ?? literal(token));
      if (set) tokens.lastIndex = set.end;
      else hasSets = false;
      yield;
    } else if (character) terms.push(token === "?" ? ONE : literal(character));
    else if (token === "*" || !isAnchored || !isWholeName) terms.push(STAR);
    else if (next === undefined) terms.push(ANY_TEXT);
    else {
      if (terms.at(-1) !== DIRECTORIES) terms.push(DIRECTORIES);
      tokens.lastIndex += 1;
    }
  }
  return terms;
}

/**
 * The longest bracket expression that also matches its own text. For example, `[id]` matches `i` and `d`, and also a
 * directory that is literally named `[id]`.
 */
const OWN_NAME_MAX = 255;

/** Parses the bracket expression, such as `[a-z]`, that begins at `start`. Undefined if it is never closed. */
function* setAt(pattern: string, start: number): Generator<undefined, { term: Term; end: number } | undefined> {
  const isNegated = /[!^]/.test(pattern[start + 1] ?? "");
  const members = /\[:([a-z]+):\]|\\?(.)(?:-(?!\])\\?(.))?/suy;
  members.lastIndex = start + (isNegated ? 2 : 1);
  const classes = new Set<string>();
  const ranges = new Map<number, number>();
  for (let count = 1; count === 1 || pattern[members.lastIndex] !== "]"; count++) {
    if (count % PAUSE_TOKENS === 0) yield;
    const [member, name, low = "", high = low] = members.exec(pattern) ?? [];
    if (!member) return undefined;
    if (name) classes.add(name);
    // In git, a backward range such as `a-Z` matches only its first character.
    else ranges.set(codePointOf(low), Math.max(ranges.get(codePointOf(low)) ?? codePointOf(low), codePointOf(high)));
  }
  const end = members.lastIndex + 1;
  const names = [...classes];
  // In git, a set with an unknown class matches nothing.
  if (!names.every((name) => Object.hasOwn(CLASSES, name))) return { term: choice(), end };
  const isInRange = searchOf(ranges);
  const has = (code: number) =>
    isInRange(code) || names.some((name) => CLASSES[name]?.test(String.fromCodePoint(code)));
  const term: Term = { is: "character", fits: (code) => code !== SLASH && has(code) !== isNegated };
  if (end - start > OWN_NAME_MAX || start > PATH_BYTES_MAX) return { term, end };
  return { term: choice([term], [...pattern.slice(start, end)].map(literal)), end };
}

/** Returns a membership test by binary search. `ranges` maps the first value of each range to its last. */
function searchOf(ranges: ReadonlyMap<number, number>): (code: number) => boolean {
  const firsts = Uint32Array.from(ranges.keys()).sort();
  const reaches: number[] = [];
  for (const first of firsts) reaches.push(Math.max(reaches.at(-1) ?? 0, ranges.get(first) as number));
  return (code) => {
    let begun = 0;
    for (let end = firsts.length; begun < end; ) {
      const middle = (begun + end) >>> 1;
      if ((firsts[middle] as number) <= code) begun = middle + 1;
      else end = middle;
    }
    return code <= (reaches[begun - 1] ?? -1);
  };
}

/** How much of a pattern `literalsOf` reads. More would tell patterns apart no better. */
const LITERALS_LENGTH_MAX = 512;
/** Matches an escape, wildcards, a simple bracket expression, or all that follows any other `[`. */
const NO_LITERAL = /\\.?|[*?]+|\[(?![!^]\])[^\][\\]+\]|\[.*/s;

/** Returns texts that each path contains which the pattern matches. */
export const literalsOf = (pattern: string): string[] =>
  pattern
    .slice(0, LITERALS_LENGTH_MAX)
    .split(NO_LITERAL)
    // The slash after `**` belongs to the wildcard, which may match nothing.
    .map((text) => (text.startsWith("/") ? text.slice(1) : text))
    .filter((text) => text !== "");
