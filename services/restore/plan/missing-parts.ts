import { PathNotFoundError } from "../../errors/index.js";
import { DeletedPaths } from "../../past/deleted.js";
import type { DeletionPart } from "../../past/last-deletion.js";
import { readerWalk } from "../../past/reader-walk.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import { summaryOf } from "../deletion-summary.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";

const always = () => true;
/** The planner has demanded `read` for the whole tree. */
const ALL = { mayRead: always, mayReadAll: always, mayReadIn: always, mayReadUnnamed: always };

/**
 * The parts of a deleted directory that the job's point lacks, newest first. They can be found only while the directory
 * is gone, so each job keeps them for the job that finishes it.
 */
export async function missingPartsOf(
  dependencies: RestoreDependencies,
  job: RestoreJob,
  signal: AbortSignal,
): Promise<readonly DeletionPart[] | undefined> {
  const { request } = job;
  const { path, missingParts, undelete, asOfMs } = request;
  if (missingParts || !undelete || path === "" || (await dependencies.files.peekAnyway(path))) return missingParts;
  const reader = { rights: ALL, signal };
  const deleted = new DeletedPaths(dependencies, readerWalk(dependencies, path, [undefined], reader), reader);
  const globs = new TreeGlobs(request);
  const captured = await Array.fromAsync((await dependencies.history.catalog()).capturesAround(path));
  try {
    const found = await summaryOf(path, deleted.scan(true, undefined, true), captured, (each) => globs.selects(each));
    return found.file ? undefined : found.parts.filter(({ timeMs, files }) => timeMs < asOfMs && files > 0);
  } catch (error) {
    if (error instanceof PathNotFoundError) return undefined;
    throw error;
  }
}
