/** Checks and lookups for a restore request, before it becomes a job. */

import { ArgumentInvalidError, IndexUnavailableError, NoHistoryError } from "../errors/index.js";
import { isOperationId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import type { OperationRecord } from "../model/record.js";
import { withCaptures } from "../past/lacking.js";
import { ignoreUnknown } from "../past/past-tree.js";
import type { Point } from "../read/query/timeline.js";
import type { RestoreDependencies } from "./dependencies.js";
import { ownDeletionMs } from "./own-deletion.js";
import type { RestoreRequest } from "./request.js";

export async function findRecord(
  { journals }: RestoreDependencies,
  operation: string,
): Promise<OperationRecord | undefined> {
  return isOperationId(operation) ? await journals.find(operation) : undefined;
}

export async function restorePointOf(
  dependencies: RestoreDependencies,
  { path, asOfMs, asOfOperation = "", snapshot }: RestoreRequest,
  askedMs: number,
): Promise<Point> {
  const point = { timeMs: asOfMs, askedMs, snapshot, operation: await findRecord(dependencies, asOfOperation) };
  const isRebuild = !snapshot && !point.operation && asOfMs === (await dependencies.history.rebuiltMs());
  const isTime = !point.snapshot && !point.operation && !isRebuild;
  const deletedMs = isTime && (await ownDeletionMs(dependencies.revisions, path, point.timeMs));
  if (deletedMs) return { ...point, deletedMs };
  return withCaptures({ ...point, isRebuild }, path, await dependencies.history.catalog());
}

/** Refuses a request that selects nothing: its path is unknown, or is a directory and `tree` is not set. */
export async function checkPath(dependencies: RestoreDependencies, request: RestoreRequest): Promise<void> {
  const { path, tree } = request;
  if (path === "") return;
  const live = await dependencies.files.peekAnyway(path);
  if (tree && live) return;
  // If the record is damaged or removed, the job reports that error later. It must not cost the paths below (I18).
  const then = await dependencies.timeline
    .at(path, await restorePointOf(dependencies, request, Date.now()))
    .catch(ignoreUnknown);
  if (then ? then.revision?.content : tree) return;
  const kinds = [then?.revision?.kind, then?.next?.kind];
  const wasDirectory = kinds.some((kind) => kind?.endsWith("_DIRECTORY"));
  if (tree && (kinds.some((kind) => kind !== undefined) || (await hasBelow(dependencies, path)))) return;
  if (!tree && (live?.type === "directory" || wasDirectory || (!live && (await hasBelow(dependencies, path)))))
    throw new ArgumentInvalidError({ field: "tree", problem: `is needed, because ${path} is a directory` });
  if (!live && then && !then.revision && !then.next) throw new NoHistoryError({ path });
}

/** Whether nothing is at or below `path`, and nothing has revisions there. Fails if the index is unavailable. */
export async function isGone(dependencies: RestoreDependencies, path: FilePath): Promise<boolean> {
  if (await dependencies.files.peekAnyway(path)) return false;
  const isManaged = await dependencies.revisions
    .head(path)
    .then(Boolean, (error: unknown) => ignoreUnknown(error) ?? true);
  return !isManaged && (await hasNoneBelow(dependencies, path));
}

/** The opposite of `isGone`. True if the index is unavailable: the job then reports that error. */
export async function isKnown(dependencies: RestoreDependencies, path: FilePath): Promise<boolean> {
  return !(await isGone(dependencies, path).catch(falseWithoutIndex));
}

/** Whether any path below `path` has revisions. True if the index is unavailable, as for `isKnown`. */
async function hasBelow(dependencies: RestoreDependencies, path: FilePath): Promise<boolean> {
  return !(await hasNoneBelow(dependencies, path).catch(falseWithoutIndex));
}

async function hasNoneBelow(dependencies: RestoreDependencies, path: FilePath): Promise<boolean> {
  for await (const each of dependencies.managed.within(path)) if (each !== path) return false;
  return true;
}

function falseWithoutIndex(error: unknown): false {
  if (error instanceof IndexUnavailableError) return false;
  throw error;
}
