import { collected, inBatches } from "../model/batches.js";
import { forEachInSlices, setInSlices } from "../model/event-loop.js";
import { ancestorsOf, type FilePath, isWithin } from "../model/path.js";
import type { FoundDirectories } from "../past/found-directories.js";
import type { RestoreDependencies } from "./dependencies.js";
import { directoriesOf } from "./directory-states.js";
import type { Job } from "./job.js";
import type { DirectoryState, Step } from "./step.js";

/**
 * The times that directories get at the end of a job with `keepTimes`. One that the job makes gets its time. One that is
 * there does only within the job's tree, and with the policy "always". `timeOf` answers for those that `times` lacks.
 */
export async function timesAfter(
  { rights }: RestoreDependencies,
  job: Job,
  directories: FoundDirectories,
  steps: readonly Step[],
  times: ReadonlyMap<FilePath, bigint>,
  timeOf?: (directory: FilePath) => Promise<bigint | undefined>,
): Promise<DirectoryState[]> {
  const { keepTimes, overwrite, archive, path, target } = job.request;
  if (!keepTimes) return [];
  const touched = await setInSlices(steps, directoriesOf);
  const paths = await setInSlices(times.keys(), (each) => [each]);
  await forEachInSlices(touched, (each) => {
    for (const directory of each ? [each as FilePath, ...ancestorsOf(each as FilePath)] : []) paths.add(directory);
  });
  await forEachInSlices(steps, ({ path, action, serves }) => {
    const isGone = action === "DELETED" && !serves;
    if (isGone || action === "LEFT" || action === "FAILED") paths.delete(path);
  });
  const stateOf = async (directory: FilePath): Promise<DirectoryState | undefined> => {
    const live = await directories.at(directory).catch(() => undefined);
    const isThere = live?.type === "directory";
    const action = target !== undefined || archive ? "write" : "restore";
    const mayChange = () =>
      overwrite === "always" && isWithin(directory, target ?? path) && rights.allows(job, action, directory);
    if (isThere && !mayChange()) return undefined;
    const mtimeNs = times.get(directory) ?? (await timeOf?.(directory));
    if (mtimeNs === undefined || (isThere && live.mtimeNs === mtimeNs && !touched.has(directory))) return undefined;
    return { path: directory, mtimeNs: String(mtimeNs) };
  };
  return await collected(inBatches(paths, stateOf));
}
