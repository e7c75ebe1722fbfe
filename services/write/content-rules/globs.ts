import { comparable } from "../../model/paths/spelling.js";
import { Glob } from "../../model/patterns/glob.js";

/** Wildcards in the last component of a glob. Braces do not count: they only choose between plain names. */
const WILD = /[*?[]|[!+@]\(/;

/**
 * Describes which paths below a directory a glob can match. It is "all", or the set of states that the glob's automaton
 * is in after reading the directory's path. An empty set means none.
 */
type Below = "all" | ReadonlySet<object>;

const isPart = (part: Below, whole: Below): boolean =>
  whole === "all" || (part !== "all" && [...part].every((way) => whole.has(way)));

/**
 * Matches one glob. If the last component has no wildcard, it may name a directory, so the glob also matches everything
 * below that name.
 */
class Matcher {
  private readonly glob: Glob;
  private readonly isPlain: boolean;
  /**
   * Set if the glob's last component is `**`: the glob without that component. It matches the roots of the selected
   * trees.
   */
  private readonly trees: Glob | undefined;

  constructor(readonly text: string) {
    this.glob = Glob.parse(text);
    this.isPlain = !WILD.test(text.slice(text.lastIndexOf("/") + 1).replace(/\\./g, ""));
    this.trees = /[^\\]\/\*\*$/.test(text) ? Glob.parse(text.slice(0, -"/**".length)) : undefined;
  }

  matches(path: string): boolean {
    return path === this.text || this.glob.matches(path, this.isPlain);
  }

  below(spelling: string): Below {
    const directory = comparable(spelling);
    const isAll = directory !== "" && (this.isPlain ? this.matches(directory) : this.trees?.matches(directory, true));
    return isAll ? "all" : this.glob.waysBelow(directory);
  }
}

/** Selects the paths of a content rule, in any Unicode normalization form. */
export class Globs {
  private readonly included: readonly Matcher[];
  private readonly excluded: readonly Matcher[];

  constructor(include: readonly string[], exclude: readonly string[]) {
    this.included = include.map((text) => new Matcher(comparable(text)));
    this.excluded = exclude.map((text) => new Matcher(comparable(text)));
  }

  select(spelling: string): boolean {
    const path = comparable(spelling);
    return this.included.some((each) => each.matches(path)) && !this.excluded.some((each) => each.matches(path));
  }

  /** Whether `directory` is a literal prefix of an include glob. */
  leadsThrough(directory: string): boolean {
    return this.included.some(({ text }) => text.startsWith(`${comparable(directory)}/`));
  }

  /** False when nothing below `directory` can be selected. */
  reachBelow(directory: string): boolean {
    const isReached = this.included.some((each) => !isPart(each.below(directory), new Set()));
    return isReached && !this.excluded.some((each) => each.below(directory) === "all");
  }

  /**
   * True only if each relative path that is selected below `directory` is also selected below `other`. Callers use this
   * for a symlink at `directory` that leads to `other`. If the destination is unknown, the volume's root stands in for
   * `other`, so that globs which match in every directory pass.
   */
  holdAlsoIn(directory: string, other?: string): boolean {
    return (
      this.included.every((each) => isPart(each.below(directory), each.below(other ?? ""))) &&
      (other === undefined || this.excluded.every((each) => isPart(each.below(other), each.below(directory))))
    );
  }
}
