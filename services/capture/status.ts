import type { FilePath } from "../model/paths/path.js";
import type { PastParts } from "../past/dependencies.js";
import type { CaptureJobDependencies } from "./dependencies.js";
import { type CaptureRoom, spaceFor } from "./engine/space.js";
import { Fold, type StatusEntry } from "./fold.js";
import { isTreeGone } from "./gone.js";
import { MadeParents } from "./made-parents.js";
import { type Problem, problemOf } from "./problems.js";
import { Restorability, type RestoreObstacles } from "./restorability.js";

const PROGRESS_MS = 1_000;

export interface StatusRequest {
  readonly tree: FilePath | "";
  readonly exclude: readonly string[];
  readonly fold: boolean;
  /** How many entries to list for each state, and for each kind of problem. */
  readonly entriesMax: number;
  /** Called for every entry that differs from its history, regardless of `fold` and `entriesMax`. */
  readonly onEntry?: (entry: StatusEntry) => void;
  readonly signal: AbortSignal;
}

type Kind = StatusEntry["state"] | "failed" | "skipped";
export type StatusCounts = Record<Kind | "examined" | "unsteady" | "sizeBytes", number>;

export type StatusEvent =
  | { readonly entry: StatusEntry }
  | { readonly problem: Problem }
  | { readonly progress: StatusCounts }
  | {
      readonly summary: StatusCounts;
      readonly room: CaptureRoom;
      readonly isGone: boolean;
      readonly outlook: RestoreObstacles;
    };

const noneOfEach = (): Record<Kind, number> => ({ new: 0, changed: 0, deleted: 0, failed: 0, skipped: 0 });

/** Tells what a capture would store, and changes nothing. */
export class Status {
  constructor(
    private readonly dependencies: Pick<CaptureJobDependencies, "captures" | "volume"> &
      Pick<PastParts, "managed" | "revisions">,
  ) {}

  async *of({ fold: isFolded, entriesMax, onEntry, ...scope }: StatusRequest): AsyncGenerator<StatusEvent> {
    const { captures, volume } = this.dependencies;
    const counts: StatusCounts = { ...noneOfEach(), examined: 0, unsteady: 0, sizeBytes: 0 };
    const sent = noneOfEach();
    const hasSpace = (kind: Kind): boolean => sent[kind]++ < entriesMax;
    const fold = isFolded ? new Fold() : undefined;
    const parents = new MadeParents(this.dependencies, scope.tree);
    const restorability = new Restorability(volume);
    let reportedMs = performance.now();
    for await (const each of captures.differences({ ...scope, withUnchanged: true })) {
      if (performance.now() - reportedMs >= PROGRESS_MS) {
        yield { progress: { ...counts } };
        reportedMs = performance.now();
      }
      if (each.state === "left out") {
        const problem = problemOf(each);
        const kind = problem.isSkipped ? "skipped" : "failed";
        counts[kind] += 1;
        if (hasSpace(kind)) yield { problem };
        continue;
      }
      const { path, type } = each;
      const isMade = each.state === "new" && type === "directory" && (await parents.has(each));
      const state = isMade ? "unchanged" : each.state;
      await restorability.add(each);
      if (state !== "deleted") counts.examined += 1;
      let found: StatusEntry | undefined;
      if (state !== "unchanged") {
        found = {
          path,
          state,
          type,
          sizeBytes: state !== "deleted" && type === "file" ? each.sizeBytes : 0,
          entriesBelow: 0,
          isUnsteady: each.isUnsteady,
        };
        onEntry?.(found);
        if (each.isUnsteady) counts.unsteady += 1;
        counts[state] += 1;
        counts.sizeBytes += found.sizeBytes;
      }
      for (const entry of fold?.add(path, found) ?? (found ? [found] : [])) if (hasSpace(entry.state)) yield { entry };
    }
    for (const entry of fold?.end() ?? []) if (hasSpace(entry.state)) yield { entry };
    yield {
      summary: counts,
      outlook: await restorability.end(counts.sizeBytes),
      isGone: await isTreeGone(volume, scope.tree),
      room: await spaceFor(volume, counts.new + counts.changed + counts.deleted, counts.sizeBytes),
    };
  }
}
