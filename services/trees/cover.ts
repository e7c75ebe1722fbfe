import { forEachInSlices } from "../model/async/event-loop.js";
import type { LargeChange } from "../model/large-change.js";
import { type FilePath, treesAbove } from "../model/paths/path.js";

/**
 * The maximum number of subtrees that a large transaction locks. The list must stay short, because it is sent to every
 * lock server and is rewritten with every update of the manifest.
 */
const TREES_MAX = 64;

function topOf(path: string, names: number): string {
  let end = -1;
  for (let name = 0; name < names; name++) {
    end = path.indexOf("/", end + 1);
    if (end < 0) return path;
  }
  return path.slice(0, Math.max(0, end));
}

/** The deepest subtrees, at most `TREES_MAX`, that together contain all paths. "" is the root. */
async function coverOf(paths: Iterable<FilePath>): Promise<(FilePath | "")[]> {
  let best = new Set<string>();
  let names = Number.POSITIVE_INFINITY;
  await forEachInSlices(paths, (path) => {
    best.add(topOf(path, names));
    while (best.size > TREES_MAX) {
      names = Math.max(...[...best].map((tree) => tree.split("/").length)) - 1;
      best = new Set([...best].map((tree) => topOf(tree, names)));
    }
  });
  return [...best].filter((tree) => !treesAbove(tree).some((above) => best.has(above))).sort() as FilePath[];
}

/** The subtrees that a transaction must lock (`all`), and the subset that it only reads (`read`). */
export async function treesOf(change: LargeChange): Promise<Record<"all" | "read", (FilePath | "")[]>> {
  const all = await coverOf(pathsOf(change, true));
  const read = new Set(all);
  await forEachInSlices(pathsOf(change, false), (path) => {
    if (read.size > 0 && !read.delete(path)) treesAbove(path).some((tree) => read.delete(tree));
  });
  return { all, read: read.size < all.length ? [...read] : [] };
}

function* pathsOf({ intents, wholes = [], checks = [] }: LargeChange, withRead: boolean): Generator<FilePath> {
  for (const { path, source } of intents) {
    yield path;
    if (withRead && source?.from === "held") yield source.path;
  }
  for (const whole of wholes) {
    if (withRead || whole.action !== "copy") yield whole.path;
    if (whole.action !== "delete") yield whole.target;
  }
  for (const { path } of withRead ? checks : []) yield path;
}
