import { type FilePath, treesAbove } from "../model/path.js";

/** Each lock server and each swap of the manifest handle all trees of a transaction. */
const TREES_MAX = 64;

function topOf(path: string, names: number): string {
  let end = -1;
  for (let name = 0; name < names; name++) {
    end = path.indexOf("/", end + 1);
    if (end < 0) return path;
  }
  return path.slice(0, end);
}

/** The deepest few trees in which all paths lie. A transaction leases and claims these. "" is the root. */
export function coverOf(paths: () => Iterable<FilePath>): (FilePath | "")[] {
  let best = new Set([""]);
  for (let names = 1, isTruncated = true; isTruncated; names++) {
    const trees = new Set<string>();
    isTruncated = false;
    for (const path of paths()) {
      const tree = topOf(path, names);
      isTruncated ||= tree.length < path.length;
      if (trees.add(tree).size > TREES_MAX) break;
    }
    if (trees.size > TREES_MAX) break;
    best = trees;
  }
  return [...best].filter((tree) => !treesAbove(tree).some((above) => best.has(above))).sort() as FilePath[];
}
