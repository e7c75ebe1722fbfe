import { hash } from "node:crypto";
import { BATCH, inBatches } from "../model/async/batches.js";
import { batchesOf, eachOf } from "../model/async/each.js";
import { byText, sortedInSlices } from "../model/async/event-loop.js";
import type { Items } from "../model/async/sequences.js";
import { type FilePath, parentOf } from "../model/paths/path.js";
import type { FoundDirectories } from "../past/found-directories.js";
import type { Spill, SpillSet } from "../volume/spill/spill.js";
import { ignoreNotPlain, succeeded, unless } from "../volume/volume.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreProgress } from "./job.js";
import type { DirectoryState, RestoreStep } from "./step.js";

/** Error codes that mean that a directory is gone or inaccessible. Its mtime is then neither recorded nor restored. */
const OUT_OF_REACH = ["ENOENT", "ENOTDIR", "EACCES", "EPERM"];
const UNDATED_NAMED = 3;

/**
 * Records the current state of each directory that a restore will change (`touched`), so that an undo can bring it
 * back. If a directory is missing, creating it changes its parent, so the parent is added to `touched`. Without
 * `withTimes`, only the missing directories are recorded.
 */
export async function statesBefore(
  dependencies: RestoreDependencies,
  spill: Spill,
  directories: FoundDirectories,
  touched: SpillSet<string>,
  withTimes: boolean,
): Promise<Items<DirectoryState>> {
  const states = spill.list<DirectoryState>();
  const stateOf = async (path: FilePath): Promise<DirectoryState | undefined> => {
    if (path === "") return undefined;
    return (await directories.isThere(parentOf(path))) ? await stateAt(dependencies, path, withTimes) : { path };
  };
  for (let next = await spill.listOf(touched.keys()); next.length > 0; ) {
    using paths = next;
    next = spill.list();
    for await (const batch of inBatches(paths, (path) => stateOf(path as FilePath)))
      for (const state of batch) {
        await states.push(state);
        const parent = parentOf(state.path);
        if (state.mtimeNs === undefined && (await touched.add(parent))) await next.push(parent);
      }
  }
  return states;
}

/** The directories whose time a step changes. */
export const directoriesOf = ({ path, type, change }: RestoreStep): string[] =>
  change ? [parentOf(path), ...(type === "directory" ? [path] : [])] : [];

/** Whether `path` is a directory that the service can look up. */
export const isReachable = async ({ volume }: RestoreDependencies, path: FilePath): Promise<boolean> =>
  (await unless(OUT_OF_REACH, volume.peek(path)).catch(ignoreNotPlain))?.type === "directory";

async function stateAt(
  dependencies: RestoreDependencies,
  path: FilePath,
  withTimes: boolean,
): Promise<DirectoryState | undefined> {
  const live = await dependencies.files.peekAnyway(path);
  if (live?.type !== "directory") return { path };
  const names = withTimes && (await namesIn(dependencies, path));
  return names ? { path, mtimeNs: String(live.mtimeNs), names } : undefined;
}

async function namesIn({ volume }: RestoreDependencies, path: FilePath): Promise<string | undefined> {
  const entries = await unless(OUT_OF_REACH, volume.listLive(path)).catch(ignoreNotPlain);
  const names =
    entries &&
    (await sortedInSlices(
      entries.map(({ name }) => name),
      byText,
    ));
  return names && hash("sha256", names.join("/"), "base64url");
}

/** Sets the mtimes of the directories in `states`. Reports those for which the service lacks permission. */
export async function dateDirectories(
  dependencies: RestoreDependencies,
  states: Items<DirectoryState>,
): Promise<Pick<RestoreProgress, "directoryTimesNotKept" | "undatedPaths">> {
  const refused = { directoryTimesNotKept: 0, undatedPaths: [] as FilePath[] };
  const date = async ({ path, mtimeNs, names }: DirectoryState) => {
    if (mtimeNs === undefined || (names !== undefined && names !== (await namesIn(dependencies, path)))) return;
    const dating = unless(["ENOENT", "ENOTDIR"], dependencies.volume.dateDirectory(path, BigInt(mtimeNs)));
    if (await succeeded(dating.catch(ignoreNotPlain), ["EACCES", "EPERM"])) return;
    if (++refused.directoryTimesNotKept <= UNDATED_NAMED) refused.undatedPaths.push(path);
  };
  for await (const batch of batchesOf(states, BATCH)) await eachOf(batch, BATCH, date);
  return refused;
}
