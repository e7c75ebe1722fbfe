/** Walks a live tree for an operation that changes all of it. Listings and captures have their own, resumable walks. */

import { EntryNotNamedError, PathNotPlainError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { byText, mapInSlices, sortedInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { type EntryType, NotPlainError, type Stat, unless, type Volume } from "../../volume/volume.js";

const LISTS_PARALLEL = 16;

export interface WalkedEntry {
  readonly path: FilePath;
  readonly type: EntryType;
}

export interface TreeEntry extends WalkedEntry {
  /** Permission bits. */
  readonly mode: number;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
}

/**
 * Yields `top` and everything below it, depth first. A directory is yielded twice: before its entries, and after them
 * with `isLeft` set. Only the listings of the current entry's ancestors are in memory.
 */
export async function* walk<Entry extends { readonly type: EntryType }>(
  top: Entry,
  list: (directory: Entry) => Promise<readonly Entry[]>,
): AsyncGenerator<readonly [entry: Entry, isLeft: boolean]> {
  const open = [{ directory: undefined as Entry | undefined, entries: [top].values() }];
  for (let last = open.at(-1); last; last = open.at(-1)) {
    await yieldIfDue();
    const entry = last.entries.next().value;
    if (entry) {
      yield [entry, false];
      if (entry.type === "directory") open.push({ directory: entry, entries: (await list(entry)).values() });
    } else if (open.pop() && last.directory) yield [last.directory, true];
  }
}

/**
 * The entries of a directory, sorted. Throws PATH_INVALID if an entry's path is not valid in the API, because a move or
 * deletion of the tree would otherwise silently leave that entry behind.
 */
export async function entriesIn(volume: Volume, directory: FilePath): Promise<WalkedEntry[]> {
  const found = await unless(["ENOENT", "ENOTDIR"], volume.listLive(directory)).catch(asInvalid(directory));
  const entries = await mapInSlices(found ?? [], (entry): WalkedEntry => {
    const path = `${directory}/${entry.name}` as FilePath;
    const problem = problemOfPath(path);
    if (problem) throw new EntryNotNamedError({ path: directory, name: entry.name, problem });
    return { path, type: entry.type };
  });
  return await sortedInSlices(entries, (left, right) => byText(left.path, right.path));
}

/**
 * Collects all entries of a tree that is to be moved or deleted by an *ordinary* operation, which writes a single
 * journal record.
 */
export class Trees {
  constructor(
    private readonly volume: Volume,
    /**
     * The most files and directories that an ordinary operation handles. A tree with more, or with a special file, is
     * reported as "large", and needs a large transaction.
     */
    private readonly entriesMax: number,
  ) {}

  /** Returns `directory` and everything below it, without what is removed meanwhile. Throws as `entriesIn`. */
  async all(directory: FilePath, entriesMax = this.entriesMax): Promise<TreeEntry[] | "large"> {
    const { volume } = this;
    const all: TreeEntry[] = [];
    let listed = 1;
    const list = async ({ path }: WalkedEntry) => {
      const entries = await entriesIn(volume, path);
      listed += entries.length;
      return entries;
    };
    for await (const [{ path }, isLeft] of walk<WalkedEntry>({ path: directory, type: "directory" }, list)) {
      if (listed > entriesMax) return "large";
      const stat = !isLeft && (await unless(["ENOENT"], volume.peek(path)).catch(asInvalid(path)));
      if (!stat) continue;
      if (stat.type === "other") return "large";
      all.push({ path, type: stat.type, mode: stat.mode, sizeBytes: stat.sizeBytes, mtimeNs: stat.mtimeNs });
    }
    return all;
  }

  /**
   * Like `all`, but returns only paths, in any order, and makes no stat calls. It lists the directories of one depth
   * concurrently.
   */
  async paths(directory: FilePath): Promise<FilePath[] | "large"> {
    const paths = [directory];
    const isLarge = (): boolean => paths.length > this.entriesMax;
    for (const unlisted = [directory]; unlisted.length > 0; )
      await eachOf(unlisted.splice(0), LISTS_PARALLEL, async (each) => {
        for (const { path, type } of isLarge() ? [] : await entriesIn(this.volume, each)) {
          if (isLarge()) return;
          paths.push(path);
          if (type === "directory") unlisted.push(path);
        }
      });
    return isLarge() ? "large" : paths;
  }
}

/**
 * Stats `path`, bypassing the cache of a network volume. Undefined if the path or its parent directory does not exist.
 */
export async function peekAnew(volume: Volume, path: FilePath): Promise<Stat | undefined> {
  await volume.refresh(path);
  return await unless(["ENOENT"], volume.peek(path));
}

/** Turns the volume's NotPlainError into an API error that names the path as the caller sent it. */
export const asInvalid =
  (path: FilePath) =>
  (error: unknown): never => {
    if (error instanceof NotPlainError) throw new PathNotPlainError({ path, what: error.what });
    throw error;
  };
