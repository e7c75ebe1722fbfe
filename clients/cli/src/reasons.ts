/** If more than this many paths have the same reason, they are summarized in one line. */
const NAMED_MAX = 3;
/** A placeholder for the path within a reason. */
const PATH = "\0";

/**
 * Collects the reasons why paths were skipped or failed. A reason that repeats is folded into one line with a count.
 */
export class Reasons {
  readonly #found = new Map<string, { count: number; first: string[] }>();

  /**
   * A line reads `<start><path><end>: <reason>`. A folded line has `<count> <nouns>` and examples instead of the path.
   */
  constructor(
    private readonly start = "safefile: ",
    private readonly nouns = "paths",
    private readonly end = "",
    private readonly pluralEnd = end,
  ) {}

  /** Records a path. Returns false once the reason has occurred too often for one line per path. */
  add(path: string, reason: string): boolean {
    const key = withoutPath(reason, path);
    const same = this.#found.get(key) ?? { count: 0, first: [] };
    this.#found.set(key, same);
    if (++same.count <= NAMED_MAX) same.first.push(path);
    return same.count <= NAMED_MAX;
  }

  get lines(): string[] {
    return [...this.#found].flatMap(([reason, { count, first }]) => {
      const reasonOf = (path: string): string => reason.split(PATH).join(path);
      if (count <= NAMED_MAX) return first.map((path) => `${this.start}${path}${this.end}: ${reasonOf(path)}`);
      const paths = `${count} ${this.nouns} (${first.join(", ")}, …; --json lists all)${this.pluralEnd}`;
      return `${this.start}${paths}${reason.includes(PATH) ? ", such as" : ""}: ${reasonOf(first[0]!)}`;
    });
  }
}

/**
 * Replaces the path in `reason` by the placeholder, so that reasons for different paths compare equal. Only a whole
 * word is replaced, because a short name such as "a" also occurs inside other words.
 */
function withoutPath(reason: string, path: string): string {
  const at = path === "" ? -1 : ` ${reason}`.indexOf(` ${path}`);
  const rest = reason.slice(at + path.length);
  return at >= 0 && /^($|[ ,;:]|\.( |$))/.test(rest) ? reason.slice(0, at) + PATH + rest : reason;
}
