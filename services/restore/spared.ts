import { otherReadingsOf } from "../model/exclude.js";
import { isBelow } from "../model/path.js";
import { type PathScope, TreeGlobs } from "../read/query/tree-globs.js";
import type { Step } from "./step.js";

export const SPARED =
  "An exclude seems meant for it, so it was not deleted. Excludes count from the top of the tree: write **/PATTERN for any depth, or /PATTERN for the top only.";

/** The paths that a job does not delete, although no exclude matches them: one would in `sync`, rsync or restic. */
export class Spared {
  private readonly globs: TreeGlobs;

  constructor(private readonly scope: PathScope) {
    const { path, exclude } = scope;
    this.globs = new TreeGlobs({ path, tree: true, include: [], exclude: otherReadingsOf(path, exclude) });
  }

  async has(path: string): Promise<boolean> {
    return isBelow(path, this.scope.path) && !(await this.globs.selects(path));
  }

  async isDeletedBy({ action, serves, path }: Step): Promise<boolean> {
    return this.scope.exclude.length > 0 && action === "DELETED" && !serves && (await this.has(path));
  }
}
