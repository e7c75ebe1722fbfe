import { eachOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import { isUntouched } from "../read/query/files.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../volume/volume.js";
import type { Node } from "./directory-merge.js";

const PARALLEL = 32;
/** Paths of one trip to the volume's thread. Changes wait behind it, for about a millisecond. */
const TRIP_PATHS = 256;

/** What is at `path`; undefined for nothing, also behind a link or a file. */
export const statOf = (volume: Volume, path: FilePath): Promise<Stat | undefined> =>
  unless(["ENOENT", "ENOTDIR"], volume.peek(path)).catch(ignoreNotPlain);

/** `statOf` for a few hundred paths, in one trip where the volume can. */
export async function statsOf(volume: Volume, paths: readonly FilePath[]): Promise<Map<FilePath, Stat | undefined>> {
  const surveyed = paths.length > 0 ? await volume.survey?.(paths, []) : undefined;
  const stats = new Map(paths.map((path, at) => [path, surveyed?.[at]?.stat]));
  const missing = paths.filter((path) => !stats.get(path));
  await eachOf(missing, PARALLEL, async (path) => stats.set(path, await statOf(volume, path)));
  return stats;
}

/** The nodes that still hold what their heads have left, each with its attributes; undefined for a deleted path. */
export async function untouchedAmong(
  volume: Volume,
  heads: ReadonlyMap<Node, HeadEntry>,
  /** Whether the nodes come from a walk with the live tree. */
  isListed = true,
): Promise<Map<Node, Stat | undefined>> {
  const untouched = new Map<Node, Stat | undefined>();
  // What a network volume shows at the first look may come from a cache.
  if (volume.kind !== "local") return untouched;
  const captured: [Node, HeadEntry][] = [];
  for (const [node, head] of heads) {
    if (head.type === "nothing" && !node.live) untouched.set(node, undefined);
    if (head.type !== "nothing" && (node.live || !isListed) && head.ctimeNs) captured.push([node, head]);
  }
  while (captured.length > 0) {
    const some = captured.splice(0, TRIP_PATHS);
    const paths = some.map(([, { path }]) => path);
    // After a failure the caller examines each path alone, so that only the one at fault fails.
    const stats = await statsOf(volume, paths).catch(() => undefined);
    for (const [node, head] of some) {
      const stat = stats?.get(head.path);
      if (stat && isUntouched(head, stat)) untouched.set(node, stat);
    }
  }
  return untouched;
}
