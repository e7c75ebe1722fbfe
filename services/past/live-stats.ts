import { eachOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import { isUntouched } from "../read/query/files.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../volume/volume.js";
import type { Node } from "./directory-merge.js";

const PARALLEL = 32;
/** Paths per round trip to the volume's I/O thread. Writes queue behind one for about a millisecond. */
const TRIP_PATHS = 256;

/** The stat of `path`; undefined if it does not exist, or an ancestor is a link or a file. */
export const statOf = (volume: Volume, path: FilePath): Promise<Stat | undefined> =>
  unless(["ENOENT", "ENOTDIR"], volume.peek(path)).catch(ignoreNotPlain);

/** `statOf` for a few hundred paths, in one round trip if the volume supports that. */
export async function statsOf(volume: Volume, paths: readonly FilePath[]): Promise<Map<FilePath, Stat | undefined>> {
  const surveyed = paths.length > 0 ? await volume.survey?.(paths, []) : undefined;
  const stats = new Map(paths.map((path, at) => [path, surveyed?.[at]?.stat]));
  const missing = paths.filter((path) => !stats.get(path));
  await eachOf(missing, PARALLEL, async (path) => stats.set(path, await statOf(volume, path)));
  return stats;
}

/**
 * The nodes whose live entry still matches their newest revision, each with its stat (undefined for a deleted path).
 */
export async function untouchedAmong(
  volume: Volume,
  heads: ReadonlyMap<Node, HeadEntry>,
  /** Whether the nodes come from a walk with the live tree. */
  isListed = true,
): Promise<Map<Node, Stat | undefined>> {
  const untouched = new Map<Node, Stat | undefined>();
  // A stat on a network volume may come from a stale cache, and so proves nothing.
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
