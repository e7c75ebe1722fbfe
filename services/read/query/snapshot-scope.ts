import { type PathScope, TreeGlobs } from "./tree-globs.js";

/**
 * Returns a matcher for the paths that a snapshot or a scan of a tree covers: `path` and all below it, except
 * `exclude`.
 */
export const globsOf = ({ path, exclude }: Pick<PathScope, "path" | "exclude">): TreeGlobs =>
  new TreeGlobs({ path, tree: true, include: [], exclude });
