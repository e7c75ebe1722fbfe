import type { AlarmScope } from "../../model/alarm-scope.js";
import { mapBatches, rebatched } from "../../model/async/batches.js";
import { allOf } from "../../model/async/each.js";
import { flattened } from "../../model/async/sequences.js";
import type { FileInfo } from "../../model/file-info.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { ignoreUnknown, type PastPath, PastTree } from "../../past/past-tree.js";
import type { Point } from "../../read/query/timeline.js";
import { type PathScope, TreeGlobs } from "../../read/query/tree-globs.js";
import { FileFate } from "./file-fate.js";

/** How many files are judged at a time. Each may hold a few samples and records in memory. */
export const JUDGED_MAX = 16;

export type Scope = PathScope & { readonly path: FilePath | "" };

/** A file that has changed since the good state, or may have. `fate` is undefined if its history is damaged. */
export interface Surveyed {
  readonly path: FilePath;
  readonly live: FileInfo | undefined;
  readonly fate: FileFate | undefined;
}

/** Whether a path may have, or may have had, another file than in the good state. */
export function mayDiffer({ held, live }: PastPath): boolean {
  if (held.is === "nothing") return !live || hasContent(live.type);
  if (held.is !== "content" || held.source.type === "directory" || held.source.revision === 0) return false;
  return live?.revision !== held.source.revision;
}

/** Compares a tree with the good state of an alarm, and judges each file that differs. It changes nothing. */
export class Survey {
  constructor(
    private readonly parts: PastDependencies,
    private readonly alarm: AlarmScope,
    private readonly stop: AbortSignal,
  ) {}

  /** Yields the files of `scope` for which `mayDiffer` holds. `onPath` is called for each path that is looked at. */
  within(scope: Scope, onPath?: () => void): AsyncIterable<Surveyed> {
    const { good } = this.alarm;
    const past = new PastTree(this.parts, { timeMs: good.timeMs, askedMs: Date.now(), snapshot: good }, true);
    const paths = past.within(scope, () => {
      this.stop.throwIfAborted();
      onPath?.();
    });
    const differing = mapBatches(paths, async (batch) => batch.filter(mayDiffer));
    return flattened(mapBatches(rebatched(differing, JUDGED_MAX), (batch) => allOf(batch.map(this.of))));
  }

  readonly of = async ({ path, held, live }: PastPath): Promise<Surveyed> => {
    this.stop.throwIfAborted();
    const revision = held.is === "content" ? held.source.revision : undefined;
    const fate = await FileFate.of(this.parts, this.alarm, path, revision).catch(ignoreUnknown);
    return { path, live, fate: await fate?.addLive(live) };
  };

  /** What `point` has of the first file of `scope` that was lost then. Undefined if none was. */
  async lossAt(scope: Scope, point: Point): Promise<"missing" | "changed" | undefined> {
    const { good } = this.alarm;
    if (isBefore(point, good)) return undefined;
    // A wider scope is narrowed to the good state. Its globs count from its own top, so they are applied afterwards.
    const isWider = !isWithin(scope.path, good.path);
    if (isWider && !(scope.tree && isWithin(good.path, scope.path))) return undefined;
    const globs = new TreeGlobs(scope);
    const narrowed = isWider ? { path: good.path, tree: true, include: [], exclude: [] } : scope;
    for await (const { path, fate } of this.within(narrowed)) {
      if (!fate || (isWider && !(await globs.selects(path)))) continue;
      if (!fate.hasDamage) continue;
      const then = await this.parts.timeline.at(path, point).catch(ignoreUnknown);
      if (fate.hasDamageIn(then?.revision?.revision ?? 0)) return then?.revision?.content ? "changed" : "missing";
    }
    return undefined;
  }
}

/** Whether `point` is too early for any damage that followed `good`. */
export const isBefore = (point: Point, good: Snapshot): boolean =>
  point.snapshot ? point.snapshot.id <= good.id : good.hasCapture && point.timeMs < good.timeMs;

/** The first of `alarms` of which `point` has a loss in `scope`. */
export async function alarmAt(
  parts: PastDependencies,
  alarms: readonly AlarmScope[],
  stop: AbortSignal,
  scope: Scope,
  point: Point,
) {
  for (const alarm of alarms) {
    const loss = await new Survey(parts, alarm, stop).lossAt(scope, point);
    if (loss) return { alarm, loss };
  }
  return undefined;
}
