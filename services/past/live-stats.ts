import { eachOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../volume/volume.js";

const PARALLEL = 32;

/** What is at `path`; undefined for nothing, also behind a link or a file. */
export const statOf = (volume: Volume, path: FilePath): Promise<Stat | undefined> =>
  unless(["ENOENT", "ENOTDIR"], volume.peek(path)).catch(ignoreNotPlain);

/** `statOf` for about a hundred paths, in one trip where the volume can. */
export async function statsOf(volume: Volume, paths: readonly FilePath[]): Promise<Map<FilePath, Stat | undefined>> {
  const surveyed = paths.length > 0 ? await volume.survey?.(paths, []) : undefined;
  const stats = new Map(paths.map((path, at) => [path, surveyed?.[at]?.stat]));
  const missing = paths.filter((path) => !stats.get(path));
  await eachOf(missing, PARALLEL, async (path) => stats.set(path, await statOf(volume, path)));
  return stats;
}
