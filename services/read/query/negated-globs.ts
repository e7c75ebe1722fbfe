/**
 * As an exclude, the glob `!a` leaves out all but `a`. People also write it as in a .gitignore, where it is an exception
 * to the other patterns. Together with those it then leaves out everything, and a schedule would protect no file.
 */
import { deepened, GITIGNORE, globIn, isPlainGlob } from "../../model/patterns/exclude.js";
import { TreeGlobs } from "./tree-globs.js";

const isNegated = (entry: string): boolean => /^![^!(]/.test(entry);
const nameIn = (negated: string): string => negated.replace(/^!(\.?\/)*|\/+$/g, "");
/** Whether a line of a .gitignore can say the same as the glob. */
const isLine = (entry: string): boolean => isPlainGlob(entry) && !/[{("|]|\]\+/.test(entry);

const leavesOut = async (exclude: readonly string[], path: string): Promise<boolean> =>
  !(await new TreeGlobs({ path: "", tree: true, include: [], exclude }).selects(path));

/** Finds a negated glob whose name a glob without `!` leaves out, as `!a.key` beside `*.key`. */
async function exceptionAmong(exclude: readonly string[]): Promise<string | undefined> {
  for (const glob of exclude.filter(isNegated)) {
    const others = exclude.filter((each) => !isNegated(each) && isPlainGlob(each)).map(deepened);
    if (await leavesOut(others, nameIn(glob))) return glob;
  }
  return undefined;
}

/** Whether the negated globs name paths that have nothing in common, as `!a` and `!b`. */
async function areDisjoint(negated: readonly string[]): Promise<boolean> {
  for (const glob of negated) if (/[*?[{("|\\]/.test(glob) || !(await leavesOut(negated, nameIn(glob)))) return false;
  return negated.length > 1;
}

/** Returns a negated glob that leaves out everything, together with the other excludes. */
export async function contradictionIn(exclude: readonly string[]): Promise<string | undefined> {
  const negated = exclude.filter(isNegated);
  return (await exceptionAmong(exclude)) ?? ((await areDisjoint(negated)) ? negated[0] : undefined);
}

/**
 * Reads stored excludes that contradict each other in the only way that leaves something to capture. No file below them
 * has been captured, so they reach as deep as the excludes of a request.
 */
export async function withoutContradiction(exclude: readonly string[]): Promise<readonly string[]> {
  const negated = exclude.filter(isNegated);
  const others = exclude.filter((each) => !isNegated(each));
  if (await exceptionAmong(exclude)) {
    const lines = [...others.filter(isLine), ...negated].map((each) =>
      globIn(each)
        .replace(/^(!?)(\.\/)+/, "$1/")
        .replace(/^#/, "\\#"),
    );
    return [...others.filter((each) => !isLine(each)).map(deepened), GITIGNORE + lines.join("\n")];
  }
  if (!(await areDisjoint(negated))) return exclude;
  return [...others.map(deepened), `!{${negated.map((each) => nameIn(each).replace(/[,}]/g, "\\$&")).join(",")}}`];
}
