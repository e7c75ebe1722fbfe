import { Globs } from "../write/content-rules/globs.js";

/** A matcher for globs as people type them: with "./" or "/" in front, or with the decomposed letters of macOS. */
function matcherOf(typed: readonly string[]): (relative: string) => boolean {
  if (typed.length === 0) return () => false;
  const globs = typed.map((glob) => glob.normalize("NFC").replace(/^(\.?\/)+|^\.$/, "") || "**");
  const patterns = new Globs(globs.flatMap(withBelow), []);
  // A name such as "photos (2020)" or "[id]" also stands for itself.
  const names = globs.map((glob) => (glob.endsWith("/") ? glob : `${glob}/`));
  return (relative) => patterns.select(relative) || names.some((name) => `${relative}/`.startsWith(name));
}

/** Adds what is below the directories that a glob matches. A last `*` means the entries of one directory only. */
const withBelow = (glob: string): string[] =>
  /^!|(^|\/)\*$/.test(glob) ? [glob] : [glob, `${glob.replace(/\/+$/, "")}/**/*`];

/** Selects the paths of a restore, relative to its tree. */
export class TreeGlobs {
  readonly select: (relative: string) => boolean;

  constructor(include: readonly string[], exclude: readonly string[]) {
    const [isIncluded, isExcluded] = [matcherOf(include), matcherOf(exclude)];
    this.select = (relative) => (include.length === 0 || isIncluded(relative)) && !isExcluded(relative);
  }
}
