import { Fold } from "./fold.js";
import type { Reported } from "./reported.js";

/**
 * What the workers of one process know about a path that all workers change. Every change adds one to the value, so
 * revision n always holds the value n. A change that is lost or made twice breaks this rule for all later revisions.
 */
export class SharedPath {
  /** The highest value that a worker of this process has seen. A later read must not show a lower one. */
  seen = 0;
  readonly fold = new Fold();
  /** Changes whose outcome is still unknown. */
  readonly open: string[] = [];

  constructor(readonly path: string) {}

  enter(reported: Reported): void {
    this.fold.add(reported);
    this.seen = Math.max(this.seen, reported.revision);
  }
}
