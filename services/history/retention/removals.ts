import { byText } from "../../model/async/event-loop.js";
import type { ExpiredChange } from "./retention.js";

/** The most ranges of removed revisions that are kept for the report. A response cannot hold even this many. */
const RUNS_MAX = 100_000;

/** Consecutive revisions of a path. */
export type RemovedRun = Pick<ExpiredChange, "path" | "first" | "last" | "sizeBytes"> & { readonly forgotten?: true };

/** Counts everything that retention removes. Also lists the removed ranges by path and revision, up to RUNS_MAX. */
export class Removals {
  revisions = 0;
  sizeBytes = 0;
  /** How many deleted paths were "forgotten", that is, lost their whole history. */
  paths = 0;
  private runs: RemovedRun[] = [];
  private hasDropped = false;

  /**
   * Records removed revisions. `isLast` marks the newest change of a path, whose removal means that it is forgotten.
   */
  add({ path, first, last, sizeBytes }: RemovedRun, isLast = false): void {
    this.paths += Number(isLast);
    this.revisions += last - first + 1;
    this.sizeBytes += sizeBytes;
    this.runs.push({ path, first, last, sizeBytes, ...(isLast && { forgotten: true }) });
    if (this.runs.length >= 2 * RUNS_MAX) this.list();
  }

  /** Adds all changes of paths that are forgotten, each path's newest first. */
  addPaths(changes: readonly RemovedRun[]): void {
    for (const [at, change] of changes.entries()) this.add(change, change.path !== changes[at - 1]?.path);
  }

  list(): { runs: readonly RemovedRun[]; isTruncated: boolean } {
    const joined: RemovedRun[] = [];
    this.runs.sort((left, right) => byText(left.path, right.path) || left.first - right.first);
    for (const next of this.runs) {
      const run = joined.at(-1);
      if (run?.path === next.path && run.last + 1 === next.first)
        joined[joined.length - 1] = { ...next, first: run.first, sizeBytes: run.sizeBytes + next.sizeBytes };
      else joined.push(next);
    }
    this.hasDropped ||= joined.length > RUNS_MAX;
    this.runs = joined.slice(0, RUNS_MAX);
    return { runs: this.runs, isTruncated: this.hasDropped };
  }
}
