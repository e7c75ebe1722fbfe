import { hash } from "node:crypto";
import { BATCH, collected, inBatches } from "../model/batches.js";
import { eachOf } from "../model/each.js";
import { byText, setInSlices, sortedInSlices } from "../model/event-loop.js";
import { type FilePath, parentOf } from "../model/path.js";
import type { FoundDirectories } from "../past/found-directories.js";
import { ignoreNotPlain, succeeded, unless } from "../volume/volume.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreProgress } from "./job.js";
import type { DirectoryState, Step } from "./step.js";

/** Errors that mean that a directory is gone, or belongs to another user. Its time is then left alone. */
const OUT_OF_REACH = ["ENOENT", "ENOTDIR", "EACCES", "EPERM"];
const UNDATED_NAMED = 3;

/** The present states of the directories whose entries `steps` change. Without `withTimes`, only of the missing ones. */
export async function statesBefore(
  dependencies: RestoreDependencies,
  directories: FoundDirectories,
  steps: readonly Step[],
  withTimes: boolean,
): Promise<DirectoryState[]> {
  const states: DirectoryState[] = [];
  const seen = new Set([""]);
  let paths = await setInSlices(steps, directoriesOf);
  while (paths.size > 0) {
    const fresh = [...paths].filter((path) => !seen.has(path)) as FilePath[];
    paths = new Set();
    const found = inBatches(
      fresh,
      async (path): Promise<DirectoryState | undefined> =>
        (await directories.isThere(parentOf(path))) ? await stateAt(dependencies, path, withTimes) : { path },
    );
    for (const state of await collected(found)) {
      states.push(state);
      seen.add(state.path);
      if (state.mtimeNs === undefined) paths.add(parentOf(state.path));
    }
  }
  return states;
}

/** The directories whose time a step changes. */
export const directoriesOf = ({ path, type, change }: Step): string[] =>
  change ? [parentOf(path), ...(type === "directory" ? [path] : [])] : [];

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

/** Gives directories the times of `states`. Tells for which of them the service lacks the right. */
export async function dateDirectories(
  dependencies: RestoreDependencies,
  states: readonly DirectoryState[],
): Promise<Pick<RestoreProgress, "directoryTimesNotKept" | "undatedPaths">> {
  const refused: FilePath[] = [];
  await eachOf(states, BATCH, async ({ path, mtimeNs, names }) => {
    if (mtimeNs === undefined || (names !== undefined && names !== (await namesIn(dependencies, path)))) return;
    const dating = unless(["ENOENT", "ENOTDIR"], dependencies.volume.dateDirectory(path, BigInt(mtimeNs)));
    if (!(await succeeded(dating.catch(ignoreNotPlain), ["EACCES", "EPERM"]))) refused.push(path);
  });
  return { directoryTimesNotKept: refused.length, undatedPaths: refused.slice(0, UNDATED_NAMED) };
}
