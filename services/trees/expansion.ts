/**
 * Expands the delete, move or copy of a whole directory tree (`whole`) into intents, each of which is the change of one
 * path. Special files (sockets, pipes and devices) have no history, and are listed separately.
 */

import { AlreadyExistsError, ArgumentInvalidError, PathInvalidError, PathNotFoundError } from "../errors/index.js";
import { batchesOf, eachOf } from "../model/async/each.js";
import { forEachInSlices } from "../model/async/event-loop.js";
import type { LargeChange, Load, SpecialFile, SubtreeIntent, TreeIntent } from "../model/large-change.js";
import { depthIn } from "../model/move.js";
import { type Intent, isConditional, type Precondition } from "../model/operation-request.js";
import { type FilePath, problemOfPath } from "../model/paths/path.js";
import type { Warnings } from "../model/warnings.js";
import { entriesIn, peekAnew, type TreeEntry, type WalkedEntry } from "../read/query/tree.js";
import type { Stat, Volume } from "../volume/volume.js";
import { TreeIntents } from "./intents.js";

const PARALLEL = 16;
const SURVEY_PATHS = 125; // other changes wait about a millisecond for the stats of so many paths
export const ANYTHING: Precondition = { etag: undefined, ifRevision: undefined };

type Between = Extract<SubtreeIntent, { target: FilePath }>;

export const removalOf = ({ path, type }: WalkedEntry, precondition = ANYTHING, isMovedAway = false): TreeIntent => ({
  path,
  kind: isMovedAway && type !== "directory" ? "MOVE" : "DELETE",
  source: undefined,
  mode: undefined,
  precondition,
  isMovedAway,
  isListed: type === "directory",
});

function targetIn(whole: Pick<Between, "path" | "target">, from: FilePath): FilePath {
  const path = `${whole.target}${from.slice(whole.path.length)}` as FilePath;
  const problem = problemOfPath(path);
  if (problem) throw new PathInvalidError({ field: "target_path", problem: `would make a path that ${problem}` });
  return path;
}

/** What becomes of the special file at `path` when a tree above it is moved or deleted. */
export const specialIn = ({ path: top, target }: SpecialFile, path: FilePath): SpecialFile => ({
  path,
  target: target && targetIn({ path: top, target }, path),
});

export const skipped = (path: FilePath): string => `${path} is a socket, pipe or device, and was not copied`;

/** The intent that creates one entry of a moved or copied tree at its target. `found` is used only for directories. */
export function arrivalOf(
  whole: Between,
  { path: from, type }: WalkedEntry,
  found?: Pick<Stat, "mode" | "mtimeNs">,
): TreeIntent {
  const isTop = from === whole.path;
  const path = targetIn(whole, from);
  const precondition = isTop ? whole.targetPrecondition : ANYTHING;
  const movedFrom = whole.action === "move" ? { path: from, depth: depthIn(whole.path, from) } : undefined;
  if (type === "directory")
    return {
      path,
      kind: "MAKE_DIRECTORY",
      source: undefined,
      mode: found?.mode,
      like: from,
      movedFrom,
      directoryTimeNs: movedFrom && found?.mtimeNs,
      createOnly: true,
      precondition,
    };
  const createOnly = !isTop || !whole.overwrite;
  if (movedFrom) {
    const source = { from: "path", path: from } as const;
    return { path, kind: "MOVE", source, mode: undefined, mtimeNs: "keep", movedFrom, createOnly, precondition };
  }
  const source = { from: "held", path: from, precondition: isTop ? whole.precondition : ANYTHING } as const;
  return { path, kind: "COPY", source, mode: whole.mode, mtimeNs: whole.mtimeNs, createOnly, precondition };
}

/**
 * Builds the request that deletes or moves a directory. If `entries` lists the whole tree, the result is an ordinary
 * operation. If it is "large", the result is a large transaction, which lists the tree later.
 */
export function changeOfTree(
  whole: SubtreeIntent & { readonly action: "delete" | "move" },
  entries: readonly TreeEntry[] | "large",
): { intents: Intent[]; large?: LargeChange } {
  if (entries === "large") return { intents: [], large: { intents: [], wholes: [whole] } };
  const intents = entries.flatMap((entry): Intent[] => {
    const { path, type } = entry;
    const mode = type === "directory" ? entry.mode : undefined;
    const kind = type === "directory" ? "REMOVE_DIRECTORY" : whole.action === "move" ? "MOVE" : "DELETE";
    const removal = { path, kind, source: undefined, mode, precondition: ANYTHING } as const;
    return whole.action === "delete" ? [removal] : [removal, arrivalOf(whole, entry, entry) as Intent];
  });
  return { intents };
}

/**
 * What is at the path of `whole`. A deploy copies each unchanged file by its etag. A network client's cache will do for
 * those, because `Bases` looks past it unless it shows the newest revision.
 */
async function topOf(volume: Volume, { action, path, precondition }: SubtreeIntent) {
  const mayBeCached = volume.kind === "network" && action === "copy" && precondition.etag !== undefined;
  const cached = mayBeCached ? await volume.peek(path).catch(() => undefined) : undefined;
  return cached?.type === "file" ? cached : await peekAnew(volume, path);
}

/**
 * Returns the explicit intents of `change`, plus intents for every entry of the trees that it deletes, moves or copies.
 * The caller holds the lease on those trees.
 */
export async function expand(
  volume: Volume,
  change: LargeChange,
  load: Load,
  warnings: Warnings,
  signal: AbortSignal,
): Promise<TreeIntents> {
  const { wholes = [], checks = [] } = change;
  const specials = new Map(change.specials?.map((special) => [special.path, special]));
  const intents = [...change.intents];
  const add = (intent: TreeIntent): void => {
    load.add(intent.path);
    intents.push(intent);
  };
  // The paths that other parts of the request change or move. A recursive delete skips them, since a transaction may
  // change each path only once.
  const named = new Set<FilePath>();
  if (wholes.some(({ action }) => action === "delete"))
    for (const list of [intents, wholes.filter(({ action }) => action !== "copy")])
      await forEachInSlices<{ readonly path: FilePath }>(list, ({ path }) => named.add(path));

  const addEntry = (whole: SubtreeIntent, entry: WalkedEntry, found?: Stat): void => {
    if (entry.type !== "other") {
      const precondition = entry.path === whole.path ? whole.precondition : ANYTHING;
      if (whole.action !== "copy") add(removalOf(entry, precondition, whole.action === "move"));
      if (whole.action !== "delete") add(arrivalOf(whole, entry, found));
    } else if (whole.action === "copy") warnings.add(skipped(entry.path));
    else {
      load.add(entry.path);
      specials.set(entry.path, specialIn(whole, entry.path));
    }
  };
  /** The directories to list next, in parallel. */
  const unlisted: { whole: SubtreeIntent; path: FilePath }[] = [];
  // A deploy names each unchanged file by itself, so files are told from directories in batches.
  const others: SubtreeIntent[] = [];
  for await (const some of batchesOf(wholes, SURVEY_PATHS)) {
    const paths = some.map(({ path }) => path);
    const surveyed = await volume.survey?.(paths, []);
    for (const [at, whole] of some.entries()) {
      load.remove(whole.path);
      if (surveyed?.[at]?.stat.type === "file") addEntry(whole, { path: whole.path, type: "file" });
      else others.push(whole);
    }
  }
  await eachOf(others, PARALLEL, async (whole) => {
    const { path } = whole;
    const found = await topOf(volume, whole);
    if (!found) throw new PathNotFoundError({ path });
    // If the path is a special file, it is treated as a regular file here, and `TreeSurvey` rejects it later.
    if (found.type !== "directory") return addEntry(whole, { path, type: "file" });
    change.onDirectory?.(whole);
    await checkDirectory(volume, whole);
    addEntry(whole, { path, type: "directory" }, found);
    unlisted.push({ whole, path });
  });
  while (unlisted.length > 0) {
    const below: { whole: SubtreeIntent; entry: WalkedEntry }[] = [];
    await eachOf(unlisted.splice(0), PARALLEL, async ({ whole, path }) => {
      signal.throwIfAborted();
      await forEachInSlices(await entriesIn(volume, path), (entry) => {
        if (whole.action === "delete" && named.has(entry.path)) return;
        if (entry.type !== "directory") return addEntry(whole, entry);
        // Count the directory towards the transaction's path limit already now, so that the list `below` stays bounded.
        load.add(entry.path);
        below.push({ whole, entry });
      });
    });
    await eachOf(below, PARALLEL, async ({ whole, entry }) => {
      signal.throwIfAborted();
      const found = whole.action === "delete" ? undefined : await peekAnew(volume, entry.path);
      load.remove(entry.path);
      addEntry(whole, entry, found);
      unlisted.push({ whole, path: entry.path });
    });
  }
  return await TreeIntents.of(intents, checks, specials);
}

async function checkDirectory(volume: Volume, whole: SubtreeIntent): Promise<void> {
  const refuse = (field: string, problem: string) =>
    new ArgumentInvalidError({ field, problem: `must be unset for ${whole.path}: ${problem}` });
  if (isConditional(whole.precondition))
    throw refuse("precondition", "a directory has no etag and no revision to compare");
  if (whole.action === "delete") return;
  if (whole.mode !== undefined || whole.mtimeNs !== undefined) throw refuse("mode or update_time", "it is a directory");
  // Check early: if the target is a file, the paths below it would fail with a less helpful error.
  if (await peekAnew(volume, whole.target))
    throw new AlreadyExistsError(
      { path: whole.target },
      "a directory replaces nothing, so choose another path, or delete this one first",
    );
}
