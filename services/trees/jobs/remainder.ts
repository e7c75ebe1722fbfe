/**
 * Derives the remaining work of a job that moves, copies or deletes a tree. It compares the source and the target as
 * they are now, so the job stores neither a plan nor a cursor.
 */

import { AlreadyExistsError, PathInvalidError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { forEachInSlices, mapInSlices } from "../../model/async/event-loop.js";
import { accessOf } from "../../model/attributes/directory-access.js";
import { baseNameOf, type FilePath, problemOfPath } from "../../model/paths/path.js";
import { hasNewUsers, LiveAudiences, narrowingOf } from "../../read/query/live-audiences.js";
import { entriesIn, peekAnew, type WalkedEntry, walk } from "../../read/query/tree.js";
import type { EntryType, Volume } from "../../volume/volume.js";
import { assertCopied } from "./copies.js";
import type { TreeWork } from "./job.js";

/**
 * One step of the job. `kind` is "file" if a file or link is deleted, moved or copied, and "copied" if its copy already
 * exists at the target. It is "special" for a socket, pipe or device, which is moved or deleted, but never copied.
 * "enter" creates a directory at the target, and "leave" follows the last entry of a directory. "narrow" gives `mode` to a
 * file that is moved later.
 */
export interface TreeJobStep extends WalkedEntry {
  readonly kind: "file" | "copied" | "special" | "enter" | "leave" | "narrow";
  /** Set if a merge puts the entry into a directory that is more open than its source, and new users could read it. */
  readonly narrowing?: { readonly wanted: number; readonly mode: number } | undefined;
}

interface Visit extends WalkedEntry {
  /** The type of the entry at the target path; undefined if there is none. */
  readonly there: EntryType | undefined;
  /** Its directory exists at the target. In any other, it is as private as that new directory. */
  readonly isMerged?: boolean;
}

export const targetOf = ({ path, target = path }: TreeWork, source: FilePath): FilePath =>
  `${target}${source.slice(path.length)}` as FilePath;

/** Whether a step counts as progress. A directory counts once: on creation in a copy, and otherwise on removal. */
export const isCounted = ({ action }: TreeWork, { kind }: TreeJobStep): boolean =>
  kind !== "special" && kind !== (action === "copy" ? "leave" : "enter");

/**
 * Stats the roots of the source and the target. Throws if the source is missing, or if the target exists and `mayMerge`
 * is false.
 */
export async function topOf(volume: Volume, { path, target }: TreeWork, mayMerge: boolean): Promise<Visit> {
  const type = (await peekAnew(volume, path))?.type;
  if (!type) throw new PathNotFoundError({ path });
  if (type === "other") throw new PathNotPlainError({ path, what: type });
  const there = target && (await peekAnew(volume, target))?.type;
  if (target && there && !mayMerge) throw new AlreadyExistsError({ path: target });
  return { path, type, there };
}

/** Yields the steps depth first. */
export async function* remainderOf(volume: Volume, work: TreeWork, mayMerge: boolean): AsyncGenerator<TreeJobStep> {
  const live = new LiveAudiences(volume);
  const list = async ({ path, there }: Visit): Promise<Visit[]> => {
    const taken = new Map<string, EntryType>();
    await forEachInSlices(there ? await volume.listLive(targetOf(work, path)) : [], ({ name, type }) =>
      taken.set(name, type),
    );
    return await mapInSlices(await entriesIn(volume, path), (each) => ({
      ...each,
      there: taken.get(baseNameOf(each.path)),
      isMerged: there !== undefined,
    }));
  };
  for await (const [{ path, type, there, isMerged }, isLeft] of walk(await topOf(volume, work, mayMerge), list)) {
    if (isLeft) {
      yield { kind: "leave", path, type };
      continue;
    }
    const target = targetOf(work, path);
    const problem = work.target && problemOfPath(target);
    if (problem) throw new PathInvalidError({ field: "target_path", problem: `would make a path that ${problem}` });
    const isDirectory = type === "directory";
    const narrowing =
      work.merge && isMerged && !there && type !== "other" ? await narrowingAt(live, work, path, type) : undefined;
    if (type === "other" && (!there || work.action !== "move")) {
      yield { kind: "special", path, type };
      continue;
    }
    // An existing file at the target is a conflict for a move: had an earlier batch moved it, the source would be gone.
    // For a copy it may come from an earlier batch, so it is compared below.
    if (there && (there !== type || (!isDirectory && work.action === "move")))
      throw new AlreadyExistsError({ path: target });
    if (!isDirectory) {
      if (there) await assertCopied(volume, path, target);
      yield there ? { kind: "copied", path, type } : { kind: "file", path, type, narrowing };
    } else if (work.target && !there) yield { kind: "enter", path, type, narrowing };
  }
}

/** As with cp(1), the directories above the source do not count. */
async function narrowingAt(live: LiveAudiences, work: TreeWork, path: FilePath, type: EntryType) {
  const known = [await live.above(path, undefined, work.path)];
  if (type === "symlink" || known[0]?.length === 0) return undefined;
  const above = await live.above(targetOf(work, path));
  if (!hasNewUsers(above, known)) return undefined;
  const directory = type === "directory" ? await live.directory(path) : undefined;
  const entry = directory ? accessOf(directory) : await live.file(path);
  return entry && narrowingOf(entry, type, above, known);
}
