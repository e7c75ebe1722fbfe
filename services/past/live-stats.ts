import { allOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import type { FilePath } from "../model/paths/path.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { isProven } from "../volume/unchanged.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../volume/volume.js";
import type { PathNode } from "./directory-merge.js";

/**
 * The most paths that are sent to the volume's I/O thread in one request. Writes use the same thread, and a request of
 * this size makes them wait about a millisecond.
 */
const TRIP_PATHS = 256;

/** The stat of `path`; undefined if it does not exist, or an ancestor is a link or a file. */
export const statOf = (volume: Pick<Volume, "peek">, path: FilePath): Promise<Stat | undefined> =>
  unless(["ENOENT", "ENOTDIR"], volume.peek(path)).catch(ignoreNotPlain);

/**
 * Returns the walked paths (nodes) whose entry on disk still matches their newest revision in `heads`. Each maps to its
 * stat, or to undefined if the path is deleted both on disk and in the history.
 */
export async function untouchedAmong(
  volume: Volume,
  heads: ReadonlyMap<PathNode, HeadEntry>,
  /** Whether the walk has listed the directories on disk. If not, `node.live` is unset even for files that exist. */
  isListed = true,
): Promise<Map<PathNode, Stat | undefined>> {
  const untouched = new Map<PathNode, Stat | undefined>();
  // A stat on a network volume may come from a stale cache, and so proves nothing.
  if (volume.kind !== "local") return untouched;
  const captured: [PathNode, HeadEntry][] = [];
  for (const [node, head] of heads) {
    if (head.type === "nothing" && !node.live) untouched.set(node, undefined);
    if (head.type !== "nothing" && (node.live || !isListed) && head.ctimeNs) captured.push([node, head]);
  }
  while (captured.length > 0) {
    const some = captured.splice(0, TRIP_PATHS);
    const paths = some.map(([, { path }]) => path);
    // On an error, leave this batch out of the result. The caller then examines these paths one by one, so that the
    // error affects only the path that caused it.
    const surveyed = volume.survey && (await asHint(volume.survey(paths, [])));
    const stats =
      surveyed?.map((each) => each?.stat) ?? (await asHint(allOf(paths.map((path) => statOf(volume, path)))));
    for (const [at, [node, head]] of some.entries()) {
      const stat = stats?.[at];
      if (stat && isProven(head, stat)) untouched.set(node, stat);
    }
  }
  return untouched;
}
