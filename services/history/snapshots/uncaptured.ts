import { isWithin, parentOf } from "../../model/path.js";

/** Small, because every manifest update writes this list for each snapshot. */
const BYTES_MAX = 2048;

const depthOf = (path: string): number => path.split("/").length;

/** Collects the paths that a capture has left out. Too many are folded into their directories, the deepest first. */
export class Uncaptured {
  paths: string[] = [];

  add(path: string): void {
    this.put(path);
    // Stopping at one path ensures that folding never climbs above the captured tree.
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
