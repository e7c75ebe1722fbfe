/** An invalid glob. Callers show the message as `the glob <message>`. */
export class GlobError extends Error {}

export type Sequence = readonly Term[];

export type Term =
  /**
   * Matches one character for which `fits` is true. If there is only one such character, `literal` is its code point.
   */
  | { readonly is: "character"; readonly fits: (code: number) => boolean; readonly literal?: number }
  | { readonly is: "choice"; readonly among: readonly Sequence[] }
  | { readonly is: "repeat"; readonly body: Sequence; readonly isOptional: boolean }
  /** A negative lookahead: the rest of the current path component must not match `body`. */
  | { readonly is: "unless"; readonly body: Sequence };

export const SLASH = 0x2f;
/** The deepest nesting of brackets. It bounds the recursion of the parser and the compiler. */
const DEPTH_MAX = 32;
const RANGE_VALUES_MAX = 1_000;
const NEGATION = "has a !(…) inside brackets, around a slash, or beside other wildcards of its name: use an exclusion";

export const CLASSES: Readonly<Record<string, RegExp>> = {
  alnum: /[a-zA-Z0-9]/,
  alpha: /[a-zA-Z]/,
  ascii: /\p{ASCII}/u,
  blank: /[ \t]/,
  cntrl: /\p{Cc}/u,
  digit: /[0-9]/,
  graph: /[!-~]/,
  lower: /[a-z]/,
  print: /[ -~]/,
  punct: /[!-/:-@[-`{-~]/,
  space: /[ \t-\r]/,
  upper: /[A-Z]/,
  word: /\w/,
  xdigit: /[a-fA-F0-9]/,
};

export const codePointOf = (character: string): number => character.codePointAt(0) as number;
export const literal = (character: string): Term => {
  const wanted = codePointOf(character);
  return { is: "character", fits: (code) => code === wanted, literal: wanted };
};
const text = (characters: Iterable<string>): Term[] => [...characters].map(literal);
export const choice = (...among: Sequence[]): Term => ({ is: "choice", among });
const repeat = (body: Sequence, isOptional = true): Term => ({ is: "repeat", body, isOptional });
const isLiteral = (term: Term): boolean => term.is === "character" && term.literal !== undefined;
const isSlash = (term: Term): boolean => term.is === "character" && term.literal === SLASH;

export const ONE: Term = { is: "character", fits: (code) => code !== SLASH };
const between = (low: number, high: number): Term => ({ is: "character", fits: (code) => low <= code && code <= high });
const DIGIT = between(codePointOf("0"), codePointOf("9"));
export const STAR = repeat([ONE]);
export const ANY_TEXT = repeat([{ is: "character", fits: () => true }]);

/** Throws GlobError. */
export function parseGlob(glob: string): Sequence {
  // `**.txt` is short for `**/*.txt`.
  const parser = new Parser([...glob.replace(/^\*\*(?=\.\w+$)/, "**/*")]);
  // A top-level `|` separates alternatives only if the glob starts with `*`, or has a slash, bracket or quotation mark.
  // In a plain name such as `a|b`, it is a literal character.
  return parser.all(/^\*|[/()[\]{}"]/.test(glob) ? "|" : "");
}

class Parser {
  /**
   * Maps the index of each opening bracket or quotation mark to that of its closing one. An unclosed one is a literal.
   */
  private readonly ends = new Map<number, number>();

  constructor(private readonly characters: readonly string[]) {
    const open: number[] = [];
    // After one unclosed `[`, treat the others as literals: scanning for each closing bracket would be quadratic.
    let hasSets = true;
    for (let at = 0; at < characters.length; at++) {
      const character = characters[at] as string;
      const isSet: boolean = character === "[" && hasSets;
      const end: number = isSet ? this.endOfSet(at) : character === '"' ? characters.indexOf('"', at + 1) : -1;
      if (isSet) hasSets = end > 0;
      if (end > 0) {
        this.ends.set(at, end);
        at = end;
      } else if (character === "\\") at += 1;
      else if ("({".includes(character)) open.push(at);
      else if (["()", "{}"].includes(`${characters[open.at(-1) ?? -1]}${character}`))
        this.ends.set(open.pop() as number, at);
    }
  }

  all(separator: string): Sequence {
    return [choice(...this.branches(0, this.characters.length, separator, 0).map(withNegations))];
  }

  private endOfSet(start: number): number {
    const { characters } = this;
    const first = start + (/[!^]/.test(characters[start + 1] ?? "") ? 2 : 1);
    for (let at = first; at < characters.length; at++) {
      if (characters[at] === "]" && at > first) return at;
      at += characters[at] === "\\" ? 1 : (this.classAt(at)?.[0].length ?? 1) - 1;
    }
    return -1;
  }

  private classAt(at: number): RegExpExecArray | null {
    return this.characters[at] === "[" ? /^\[:([a-z]+):\]/.exec(this.characters.slice(at, at + 12).join("")) : null;
  }

  private branches(start: number, end: number, separator: string, depth: number): Term[][] {
    if (depth > DEPTH_MAX) throw new GlobError(`has more than ${DEPTH_MAX} brackets inside each other`);
    let terms: Term[] = [];
    const branches = [terms];
    for (let at = start; at < end; ) {
      if (this.characters[at] !== separator) at = this.read(at, depth, terms);
      else {
        terms = [];
        branches.push(terms);
        at += 1;
      }
    }
    return branches;
  }

  /** Adds the term at `at` to `terms`, and returns where the next one begins. */
  private read(at: number, depth: number, terms: Term[]): number {
    const { characters, ends } = this;
    const [character = "", next = ""] = characters.slice(at, at + 2);
    const groupEnd = next === "(" && "?*+@!".includes(character) ? ends.get(at + 1) : undefined;
    if (groupEnd !== undefined) {
      terms.push(this.extended(at, groupEnd, depth));
      return groupEnd + 1;
    }
    const end = ends.get(at);
    if (end !== undefined) {
      const inner = this.enclosed(at, end, depth);
      const isRepeated = character !== '"' && characters[end + 1] === "+" && characters[end + 2] !== "(";
      terms.push(...(isRepeated ? [repeat(inner, false)] : inner));
      return end + (isRepeated ? 2 : 1);
    }
    if (character === "*") return this.stars(at, depth, terms);
    const isEscape = character === "\\" && next !== "";
    if (isEscape && /[\p{L}\p{N}]/u.test(next))
      throw new GlobError(`has \\${next}: separate directories by /, and write \\\\ for a backslash`);
    terms.push(character === "?" ? ONE : literal(isEscape ? next : character));
    return at + (isEscape ? 2 : 1);
  }

  /** `**` crosses directories only as a whole path component, and may then match zero components. */
  private stars(start: number, depth: number, terms: Term[]): number {
    const { characters } = this;
    let end = start + 1;
    while (characters[end] === "*" && characters[end + 1] !== "(") end += 1;
    const isBorder = (character = "/") => (depth > 0 ? "/{,}(|)" : "/").includes(character);
    const last = terms.at(-1);
    if (end - start < 2 || !isBorder(characters[start - 1]) || !isBorder(characters[end])) terms.push(STAR);
    else if (characters[end] === "/") {
      terms.push(choice([], [ANY_TEXT, literal("/")]));
      return end + 1;
    } else if (last && isSlash(last)) terms.splice(-1, 1, choice([], [last, ANY_TEXT]));
    else terms.push(ANY_TEXT);
    return end;
  }

  private extended(start: number, end: number, depth: number): Term {
    const operator = this.characters[start];
    const body = [choice(...this.branches(start + 2, end, "|", depth + 1))];
    if (operator === "@" || operator === "?") return operator === "@" ? choice(body) : choice([], body);
    if (operator !== "!") return repeat(body, operator === "*");
    if (depth > 0 || this.characters.slice(start, end).includes("/")) throw new GlobError(NEGATION);
    return { is: "unless", body };
  }

  private enclosed(start: number, end: number, depth: number): Sequence {
    const opening = this.characters[start];
    const inside = this.characters.slice(start + 1, end).join("");
    if (opening === '"') return text(inside);
    // Also match the expression's own text, so that `[id]` finds a directory that is literally named `[id]`.
    if (opening === "[") return [choice([this.set(start + 1, end)], text(`[${inside}]`))];
    if (opening === "(" && /^\?[!=<:]/.test(inside))
      throw new GlobError("has (?, which belongs to regular expressions");
    const range = opening === "{" ? rangeOf(inside) : undefined;
    const branches = range ?? this.branches(start + 1, end, opening === "(" ? "|" : ",", depth + 1);
    const isPlain = opening === "{" && !range && branches.length === 1;
    return isPlain ? [literal("{"), ...branches.flat(), literal("}")] : [choice(...branches)];
  }

  private set(start: number, end: number): Term {
    const { characters } = this;
    const isNegated = /[!^]/.test(characters[start] as string);
    const ranges: (readonly [low: number, high: number])[] = [];
    const classes = new Set<RegExp>();
    let at = start + Number(isNegated);
    const take = (): number => {
      at += characters[at] === "\\" ? 2 : 1;
      return codePointOf(characters[at - 1] as string);
    };
    while (at < end) {
      const [whole, name = ""] = this.classAt(at) ?? [];
      if (whole) {
        if (!Object.hasOwn(CLASSES, name)) throw new GlobError(`has the unknown class ${whole}`);
        classes.add(CLASSES[name] as RegExp);
        at += whole.length;
        continue;
      }
      const low = take();
      const isRange = characters[at] === "-" && at + 1 < end;
      at += Number(isRange);
      const high = isRange ? take() : low;
      if (high < low) throw new GlobError("has a range in [] that runs backwards, and so matches nothing");
      ranges.push([low, high]);
    }
    const named = [...classes];
    const has = (code: number): boolean =>
      ranges.some(([low, high]) => low <= code && code <= high) ||
      named.some((each) => each.test(String.fromCodePoint(code)));
    return { is: "character", fits: (code) => code !== SLASH && has(code) !== isNegated };
  }
}

/** The values of `{1..12}`, `{01..12}` or `{a..f}`; undefined for other braces. */
function rangeOf(inside: string): Sequence[] | undefined {
  const [, first, last] = /^(\d{1,9})\.\.(\d{1,9})$/.exec(inside) ?? /^([^.,])\.\.([^.,])$/u.exec(inside) ?? [];
  if (first === undefined || last === undefined) return undefined;
  const isNumber = /^\d+$/.test(first + last);
  const bounds = [first, last].map(isNumber ? Number : codePointOf);
  const low = Math.min(...bounds);
  const high = Math.max(...bounds);
  if (high - low >= RANGE_VALUES_MAX) throw new GlobError(`has a range of more than ${RANGE_VALUES_MAX} values`);
  if (!isNumber) return [[between(low, high)]];
  const width = /^0./.test(first) ? first.length : 0;
  const branches: Sequence[] = [];
  // Merge values that differ only in their last digits: 100 to 199 become `1[0-9][0-9]`. So `{1..999}` needs only 27
  // branches.
  for (let value = low; value <= high; ) {
    const digits = String(value).padStart(width, "0");
    let free = 0;
    while (free < digits.length && value % 10 ** (free + 1) === 0 && value + 10 ** (free + 1) - 1 <= high) free += 1;
    branches.push([...text(digits.slice(0, digits.length - free)), ...Array<Term>(free).fill(DIGIT)]);
    value += 10 ** free;
  }
  return branches;
}

/**
 * Rewrites `a!(b)c` as "matches `a*c`, but not `abc`". Throws if the path component has another wildcard, as in
 * `*!(b)`. The negated part could then begin or end at many positions, and each would need its own match.
 */
function withNegations(terms: Sequence): Sequence {
  return terms.flatMap((term, at): Sequence => {
    if (term.is !== "unless") return [term];
    const after = terms.slice(at + 1);
    const length = after.findIndex((each) => isSlash(each) || !isLiteral(each));
    const before = terms.slice(0, at).findLast((each) => isSlash(each) || !isLiteral(each));
    if (![before, after[length]].every((each) => !each || endsName(each))) throw new GlobError(NEGATION);
    return [{ is: "unless", body: [...term.body, ...(length < 0 ? after : after.slice(0, length))] }, STAR];
  });
}

/** Whether a term is a component boundary: a slash, or `**` together with its slash. */
const endsName = (term: Term): boolean =>
  isSlash(term) || (term.is === "choice" && !!term.among[1]?.includes(ANY_TEXT));
