/**
 * Derives the remaining work of a job that moves, copies or deletes a tree. It compares the source and the target as
 * they are now, so the job stores neither a plan nor a cursor.
 */

import { AlreadyExistsError, PathInvalidError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { allOf } from "../../model/async/each.js";
import { forEachInSlices, mapInSlices } from "../../model/async/event-loop.js";
import { modeMerged } from "../../model/attributes/directory-access.js";
import { baseNameOf, type FilePath, problemOfPath } from "../../model/paths/path.js";
import { entriesIn, peekAnew, type WalkedEntry, walk } from "../../read/query/tree.js";
import type { EntryType, Volume } from "../../volume/volume.js";
import { assertCopied } from "./copies.js";
import type { TreeWork } from "./job.js";

/**
 * One step of the job. `kind` is "file" if a file or link is deleted, moved or copied, and "copied" if its copy already
 * exists at the target. It is "special" for a socket, pipe or device, which is moved or deleted, but never copied.
 * "enter" creates a directory at the target, and "leave" follows the last entry of a directory. "narrow" gives `mode` to
 * a directory below the target that exists already, and that more users can enter than its source.
 */
export interface TreeJobStep extends WalkedEntry {
  readonly kind: "file" | "copied" | "special" | "enter" | "leave" | "narrow";
  readonly mode?: number;
}

interface Visit extends WalkedEntry {
  /** The type of the entry at the target path; undefined if there is none. */
  readonly there: EntryType | undefined;
}

export const targetOf = ({ path, target = path }: TreeWork, source: FilePath): FilePath =>
  `${target}${source.slice(path.length)}` as FilePath;

/** Whether a step counts as progress. A directory counts once: on creation in a copy, and otherwise on removal. */
export const isCounted = ({ action }: TreeWork, { kind }: TreeJobStep): boolean =>
  kind !== "special" && kind !== "narrow" && kind !== (action === "copy" ? "leave" : "enter");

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
  const list = async ({ path, there }: Visit): Promise<Visit[]> => {
    const taken = new Map<string, EntryType>();
    await forEachInSlices(there ? await volume.listLive(targetOf(work, path)) : [], ({ name, type }) =>
      taken.set(name, type),
    );
    return await mapInSlices(await entriesIn(volume, path), (each) => ({
      ...each,
      there: taken.get(baseNameOf(each.path)),
    }));
  };
  for await (const [{ path, type, there }, isLeft] of walk(await topOf(volume, work, mayMerge), list)) {
    if (isLeft) {
      yield { kind: "leave", path, type };
      continue;
    }
    const target = targetOf(work, path);
    const problem = work.target && problemOfPath(target);
    if (problem) throw new PathInvalidError({ field: "target_path", problem: `would make a path that ${problem}` });
    const isDirectory = type === "directory";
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
      yield { kind: there ? "copied" : "file", path, type };
    } else if (work.target && !there) yield { kind: "enter", path, type };
    else if (work.merge && path !== work.path) {
      const mode = await narrowerModeAt(volume, work, path);
      if (mode !== undefined) yield { kind: "narrow", path, type, mode };
    }
  }
}

/** The mode that closes the existing target of a directory as far as that is closed; undefined if it needs none. */
export async function narrowerModeAt(volume: Volume, work: TreeWork, path: FilePath): Promise<number | undefined> {
  const accessOf = async (directory: FilePath) => {
    const stat = await peekAnew(volume, directory);
    return stat?.type === "directory" ? { mode: stat.mode, rights: await volume.rights(directory) } : undefined;
  };
  const [source, existing] = await allOf([accessOf(path), accessOf(targetOf(work, path))]);
  const mode = source && existing && modeMerged(source, existing);
  return mode === existing?.mode ? undefined : mode;
}
