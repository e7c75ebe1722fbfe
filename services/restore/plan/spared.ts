import { mapInSlices } from "../../model/async/event-loop.js";
import { isBelow } from "../../model/paths/path.js";
import { GITIGNORE } from "../../model/patterns/exclude.js";
import { otherReadingsOf, patternsIn } from "../../model/patterns/foreign-excludes.js";
import { type PathScope, TreeGlobs } from "../../read/query/tree-globs.js";
import type { RestoreStep } from "../step.js";

export const SPARED =
  "An exclude seems meant for it, so it was not deleted. Write excludes as in a .gitignore at the top of the tree.";

/**
 * Guards against misunderstood exclude patterns. A user may write a pattern as git, rsync or restic would interpret
 * it, which differs from how a restore reads a glob. A path that would be excluded under such an interpretation is
 * spared: the restore does not delete it.
 */
export class Spared {
  private globs: Promise<TreeGlobs> | undefined;

  constructor(private readonly scope: PathScope & { readonly hostRoot?: string }) {}

  async has(path: string): Promise<boolean> {
    this.globs ??= this.readOtherwise();
    return isBelow(path, this.scope.path) && !(await (await this.globs).selects(path));
  }

  private async readOtherwise(): Promise<TreeGlobs> {
    const { scope } = this;
    const readings = (await mapInSlices(patternsIn(scope.exclude), (each) => otherReadingsOf(each, scope))).flat();
    const exclude = readings.flatMap(({ isLine, text }) => (isLine ? [] : text));
    const lines = readings.flatMap(({ isLine, text }) => (isLine ? text : []));
    if (lines.length > 0) exclude.push(GITIGNORE + lines.join("\n"));
    return new TreeGlobs({ path: scope.path, tree: true, include: [], exclude });
  }

  async isDeletedBy({ action, serves, path }: RestoreStep): Promise<boolean> {
    return this.scope.exclude.length > 0 && action === "DELETED" && !serves && (await this.has(path));
  }
}
