import { inBatches } from "../model/async/batches.js";
import { flattened, type Items } from "../model/async/sequences.js";
import { ancestorsOf, type FilePath, isWithin } from "../model/paths/path.js";
import type { FoundDirectories } from "../past/found-directories.js";
import type { Spill, SpillMap } from "../volume/spill/spill.js";
import type { RestoreDependencies } from "./dependencies.js";
import { directoriesOf } from "./directory-states.js";
import type { RestoreJob } from "./job.js";
import { kindOf } from "./kinds.js";
import type { DirectoryState, RestoreStep } from "./step.js";

/**
 * The mtimes to set on directories at the end of a job with `keepTimes`. A directory that the job creates always gets
 * its old mtime. An existing one does only within the job's tree, and with the overwrite policy "always". `timeOf`
 * supplies the mtimes that `times` lacks.
 */
export async function timesAfter(
  { rights }: RestoreDependencies,
  job: RestoreJob,
  spill: Spill,
  directories: FoundDirectories,
  steps: Items<RestoreStep>,
  times: SpillMap<FilePath, bigint>,
  timeOf?: (directory: FilePath) => Promise<bigint | undefined>,
): Promise<Items<DirectoryState>> {
  const { keepTimes, overwrite, path, target } = job.request;
  if (!keepTimes) return [];
  using touched = spill.set<string>();
  using paths = await spill.setOf(times.keys(), (each) => [each]);
  using leftOut = spill.set<FilePath>();
  for await (const step of steps) {
    for (const each of directoriesOf(step) as FilePath[])
      if (each && (await touched.add(each)))
        for (const directory of [each, ...ancestorsOf(each)]) await paths.add(directory);
    const { action, serves } = step;
    if ((action === "DELETED" && !serves) || action === "LEFT" || action === "FAILED") await leftOut.add(step.path);
  }
  const stateOf = async (directory: FilePath): Promise<DirectoryState | undefined> => {
    if (await leftOut.has(directory)) return undefined;
    const live = await directories.at(directory).catch(() => undefined);
    const isThere = live?.type === "directory";
    const action = kindOf(job.request).rights.change;
    const mayChange = () =>
      overwrite === "always" && isWithin(directory, target ?? path) && rights.allows(job, action, directory);
    if (isThere && !mayChange()) return undefined;
    const mtimeNs = (await times.get(directory)) ?? (await timeOf?.(directory));
    if (mtimeNs === undefined || (isThere && live.mtimeNs === mtimeNs && !(await touched.has(directory))))
      return undefined;
    return { path: directory, mtimeNs: String(mtimeNs) };
  };
  return await spill.listOf(flattened(inBatches(paths.keys(), stateOf)));
}
