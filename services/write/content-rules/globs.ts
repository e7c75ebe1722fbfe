import picomatch from "picomatch";

/** Wildcards in the last component of a glob. Braces do not count: they only choose between plain names. */
const WILD = /[*?[]|[!+@]\(/;

/** A glob whose last component is a plain name may mean a directory, so it also selects everything below that. */
function withBelow(glob: string): string[] {
  const plain = glob.replace(/(?<=[^/])\/+$/, "");
  const last = plain.slice(plain.lastIndexOf("/") + 1).replace(/\\./g, "");
  return WILD.test(last) ? [plain] : [plain, `${plain}/**`];
}

/** Selects paths of a tree by globs, which are relative to that tree. */
export class Globs {
  private readonly isIncluded: (relative: string) => boolean;
  private readonly isExcluded: (relative: string) => boolean;

  constructor(include: readonly string[], exclude: readonly string[]) {
    const options = { dot: true };
    this.isIncluded = include.length > 0 ? picomatch(include.flatMap(withBelow), options) : () => true;
    this.isExcluded = exclude.length > 0 ? picomatch(exclude.flatMap(withBelow), options) : () => false;
  }

  select(relative: string): boolean {
    return this.isIncluded(relative) && !this.isExcluded(relative);
  }
}
