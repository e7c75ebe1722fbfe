import type { FilePath } from "../../model/path.js";
import type { Expired } from "./retention.js";

/** More runs than any answer has room for. */
const RUNS_MAX = 100_000;

/** Consecutive revisions of a path. */
export type RemovedRun = Pick<Expired, "path" | "first" | "last" | "sizeBytes">;

/** Counts all that retention removes, and lists the first of it by path and revision. */
export class Removals {
  revisions = 0;
  sizeBytes = 0;
  private runs: RemovedRun[] = [];
  private hasDropped = false;

  add({ path, first, last, sizeBytes }: RemovedRun): void {
    this.revisions += last - first + 1;
    this.sizeBytes += sizeBytes;
    this.runs.push({ path, first, last, sizeBytes });
    if (this.runs.length >= 2 * RUNS_MAX) this.list();
  }

  list(): { runs: readonly RemovedRun[]; isCut: boolean } {
    const joined: { path: FilePath; first: number; last: number; sizeBytes: number }[] = [];
    this.runs.sort(
      (left, right) => Number(left.path > right.path) - Number(left.path < right.path) || left.first - right.first,
    );
    for (const { path, first, last, sizeBytes } of this.runs) {
      const run = joined.at(-1);
      if (run?.path === path && run.last + 1 === first)
        Object.assign(run, { last, sizeBytes: run.sizeBytes + sizeBytes });
      else joined.push({ path, first, last, sizeBytes });
    }
    this.hasDropped ||= joined.length > RUNS_MAX;
    this.runs = joined.slice(0, RUNS_MAX);
    return { runs: this.runs, isCut: this.hasDropped };
  }
}
