import type { Snapshot } from "../../model/snapshot.js";
import { TreeGlobs } from "./tree-globs.js";

/** Selects the paths that are part of a snapshot. */
export const globsOf = ({ path, exclude }: Snapshot): TreeGlobs =>
  new TreeGlobs({ path, tree: true, include: [], exclude });
