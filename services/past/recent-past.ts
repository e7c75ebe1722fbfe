import { allOf } from "../model/async/each.js";
import type { RevisionInfo } from "../model/file-info.js";
import type { FilePath } from "../model/paths/path.js";
import { type Revisions, revisionsOf } from "../read/query/revisions.js";
import { isFound, isPossible, type Point, type RevisionAtPoint } from "../read/query/timeline.js";
import type { Head } from "../storage/protocol/heads.js";

/**
 * The most changes that are followed back, one by one, from a path's newest change (its head). For an older state,
 * `Timeline.at` is faster, because it looks the revision up in the index.
 */
const CHANGES_MAX = 4;

/** The progress of one path while its changes are followed back to the point (the requested time or snapshot). */
interface Walk {
  /** The index of the path in the `paths` argument of `recentPast`. */
  readonly at: number;
  readonly head: Head;
  /** If the point is a snapshot: the number of the path's revision in that snapshot. */
  readonly named: number | undefined;
  readonly foundMs: number | undefined;
  next: RevisionInfo | undefined;
}

/**
 * A batched `Timeline.at`: follows all paths back together, one change per round. It handles the usual case: no change
 * is in flight, few changes follow the point, and their timestamps are plausible. For other paths it returns undefined;
 * ask `Timeline` for those.
 */
export async function recentPast(
  revisions: Pick<Revisions, "headsOf" | "basesOf" | "numberIn">,
  paths: readonly FilePath[],
  point: Point,
): Promise<(RevisionAtPoint | undefined)[]> {
  const thens: (RevisionAtPoint | undefined)[] = paths.map(() => undefined);
  if (point.operation) return thens;
  let found = await revisions.headsOf(paths);
  const { snapshot } = point;
  const numbers = snapshot ? await allOf(paths.map((path) => revisions.numberIn(snapshot, path))) : [];
  const lasts = point.captures ? await allOf(paths.map(async (path) => await point.captures?.of(path))) : [];
  let walks = found.map(
    (head, at): Walk | undefined =>
      head && { at, head, named: numbers[at], foundMs: lasts[at]?.foundMs, next: undefined },
  );
  for (let changes = 1; ; changes++) {
    const open: [Walk, Head][] = [];
    for (const [index, walk] of walks.entries()) {
      const from = found[index];
      if (!walk || !from) continue;
      const then = passed(walk, from, point);
      if (then === "older") open.push([walk, from]);
      else thens[walk.at] = then;
    }
    if (open.length === 0 || changes === CHANGES_MAX) return thens;
    walks = open.map(([walk]) => walk);
    found = await revisions.basesOf(open.map(([, { change }]) => change));
  }
}

/**
 * Searches the revisions of one change. Returns "older" if all follow the point, and undefined at an implausible
 * timestamp.
 */
function passed(walk: Walk, from: Head, point: Point): RevisionAtPoint | "older" | undefined {
  const { head, named, foundMs } = walk;
  for (const revision of revisionsOf(from.change.path, from).reverse()) {
    if (named === undefined && !isPossible(revision, point.askedMs)) return undefined;
    if (
      named === undefined
        ? revision.timeMs <= point.timeMs && isFound(revision, foundMs, point)
        : revision.revision <= named
    )
      return { head, revision, next: walk.next, undated: undefined };
    walk.next = revision;
  }
  return from.change.baseRevision > 0 ? "older" : { head, revision: undefined, next: walk.next, undated: undefined };
}
