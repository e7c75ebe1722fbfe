import { isWithin, parentOf } from "../../model/paths/path.js";

/**
 * The size limit of a list of uncaptured paths. It is small, because each snapshot and each captured state has such a
 * list.
 */
const BYTES_MAX = 2048;

const depthOf = (path: string): number => path.split("/").length;

/**
 * Collects the paths that a capture of a tree has not stored, or not in a steady state. If the list gets too large, the
 * deepest paths are replaced by their parent directories.
 */
export class Uncaptured {
  paths: string[] = [];

  add(path: string): void {
    this.put(path);
    // Stop when one path is left, even if it is too long. Its parent might be outside the captured tree.
    while (this.paths.length > 1 && Buffer.byteLength(this.paths.join()) > BYTES_MAX) {
      const deepest = this.paths.reduce((most, each) => (depthOf(each) > depthOf(most) ? each : most));
      this.put(parentOf(deepest as never));
    }
  }

  private put(tree: string): void {
    if (this.paths.some((each) => isWithin(tree, each))) return;
    this.paths = [...this.paths.filter((each) => !isWithin(each, tree)), tree];
  }
}
