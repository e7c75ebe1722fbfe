import { isWithin } from "../../model/paths/path.js";

/** The most subtrees that stand for a list of paths in an entry, and their total length. */
const TREES_MAX = 16;
const LENGTHS_MAX = 4_096;
/** It bounds how often the set is shortened. */
const DEPTH_MAX = 32;

/**
 * Returns a few subtrees that together contain all `paths`. Those are the paths themselves if they fit into the limits,
 * and otherwise their ancestors at the greatest depth that does. "" is the volume.
 */
export function enclosingTrees(paths: Iterable<string>): string[] {
  let trees = new Set<string>();
  let depth = DEPTH_MAX;
  const cut = (path: string): string => path.split("/", depth).join("/");
  let last: string | undefined;
  for (const path of paths) {
    // A large transaction can bring 250,000 paths, of which nearly all lie beside the one before.
    if (last !== undefined && isWithin(path, last)) continue;
    last = cut(path);
    if (trees.has(last)) continue;
    trees.add(last);
    while (trees.size > TREES_MAX || [...trees].reduce((sum, { length }) => sum + length, 0) > LENGTHS_MAX) {
      depth -= 1;
      trees = new Set([...trees].map(cut));
    }
  }
  return [...trees];
}
