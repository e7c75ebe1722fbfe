import { operationOf, revisionOf } from "../history/heads/entry.js";
import { BATCH } from "../model/async/batches.js";
import { eachOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import type { RevisionId } from "../model/delta.js";
import type { FilePath } from "../model/paths/path.js";
import { oldSnapshotsMayLack } from "../model/paths/path-problem.js";
import type { Snapshot } from "../model/snapshot.js";
import { isCaptured } from "../model/snapshot.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { Point, RevisionAtPoint } from "../read/query/timeline.js";
import type { PastParts } from "./dependencies.js";
import type { PathNode } from "./directory-merge.js";
import { pathOf } from "./directory-merge.js";
import { recentPast } from "./recent-past.js";

/** A path's revision at a point, or the error that has kept it from being found. */
export type RevisionOrError = RevisionAtPoint | { readonly error: unknown };

/** A path, with its row of the head tables if a walk has read that since the point. */
export type AskedPath = Pick<PathNode, "path" | "row">;

type Parts = Pick<PastParts, "archive" | "revisions" | "timeline">;

export const NO_HISTORY: RevisionAtPoint = { revision: undefined, next: undefined, undated: undefined };

/**
 * Finds the revision of each path at `point`. This is the only way in which the past of a path is looked up. The
 * answers are in the order of `asked`, and it never throws: an error costs only its own path (I18). Pass at most a few
 * hundred paths, since each answer holds its records (I14).
 *
 * Every answer is the one of `Timeline`, which defines the rule. Two faster ways go first, and pass on each path of
 * which they are not sure:
 *
 * 1. `inSnapshot`, for the paths that a snapshot has captured. These answers lack `head` and `next`, since such a
 *    snapshot alone says what the path held.
 * 2. `recentPast`, for paths with few changes since the point.
 */
export async function revisionsAt(parts: Parts, asked: readonly AskedPath[], point: Point): Promise<RevisionOrError[]> {
  const known = point.snapshot && (await asHint(inSnapshot(parts, asked, point.snapshot)));
  return await completed(parts, asked.map(pathOf), point, known ?? []);
}

/** `revisionsAt` for one path, always with `head` and `next`. Throws its error. */
export async function revisionAt(parts: Parts, path: FilePath, point: Point): Promise<RevisionAtPoint> {
  return orThrow((await completed(parts, [path], point, []))[0]!);
}

export function orThrow(answer: RevisionOrError): RevisionAtPoint {
  if ("error" in answer) throw answer.error;
  return answer;
}

async function completed(
  { revisions, timeline }: Parts,
  paths: readonly FilePath[],
  point: Point,
  answers: (RevisionOrError | undefined)[],
): Promise<RevisionOrError[]> {
  const open = () => [...paths.keys()].filter((at) => !answers[at]);
  const rest = open();
  const restPaths = rest.map((at) => paths[at]!);
  const recent = rest.length > 0 ? await asHint(recentPast(revisions, restPaths, point)) : undefined;
  for (const [index, at] of rest.entries()) answers[at] = recent?.[index];
  await eachOf(open(), BATCH, async (at) => {
    answers[at] = await timeline.at(paths[at]!, point).catch((error: unknown) => ({ error }));
  });
  return answers as RevisionOrError[];
}

/** A snapshot has only packed changes, so this reads neither batons, journals nor Redis. */
async function inSnapshot({ archive }: Parts, asked: readonly AskedPath[], snapshot: Snapshot) {
  if (archive.generation < snapshot.generation) await archive.refresh();
  const answers: (RevisionAtPoint | undefined)[] = [];
  const decided = [...asked.keys()].filter((at) => decides(snapshot, asked[at]!.path));
  const rowless = decided.flatMap((at) => (asked[at]!.row ? [] : pathOf(asked[at]!)));
  const entries = (rowless.length > 0 ? await archive.headsOf(rowless) : []).values();
  const heads: (RevisionId & { readonly at: number })[] = [];
  for (const at of decided) {
    const { path, row } = asked[at]!;
    const head = row ? { operation: operationOf(row), revision: revisionOf(row) } : entries.next().value;
    if (head) heads.push({ operation: head.operation, path: path as FilePath, revision: head.revision, at });
    else answers[at] = NO_HISTORY;
  }
  for (const [index, found] of (await archive.reader().changesAt(heads, snapshot.generation)).entries()) {
    const { path, at } = heads[index]!;
    if (found === "none") answers[at] = NO_HISTORY;
    // The record of a directory that the service has made has no mtime. That of its removal may, so it needs `next`.
    else if (found && (found.change.kind !== "MAKE_DIRECTORY" || found.change.captured))
      answers[at] = { revision: revisionsOf(path, found).at(-1), next: undefined, undated: undefined };
  }
  return answers;
}

/** Whether the snapshot alone says what `path` held. Without `hasAllNames`, it may have skipped some names. */
const decides = (snapshot: Snapshot, path: string): boolean =>
  isCaptured(snapshot, path) && (snapshot.hasAllNames === true || !oldSnapshotsMayLack(path));
