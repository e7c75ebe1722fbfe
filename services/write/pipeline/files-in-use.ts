/** Finds the files that other programs are writing. A SQLite database and its side files count as one. */
import type { FileInUse } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { until } from "../../model/async/waiting.js";
import { baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { beginsAsSqlite, databaseFilesOf, hasSideEnding, SQLITE_MAGIC_BYTES } from "../../model/sqlite-files.js";
import {
  ignoreNotPlain,
  isWritten,
  type LiveName,
  type Name,
  unless,
  type Volume,
  type Writers,
} from "../../volume/volume.js";

/** A writer counts only if it is still there after these pauses. `>>` and other replicas close the file at once. */
const BRIEFLY = { attemptsMax: 5, pauseMs: (attempt: number) => 3 ** attempt };
/** From this many paths of one directory on, its listing costs less than the lookups of their side files. */
const LISTED_PATHS_MIN = 4;
const DIRECTORIES_PARALLEL = 8;
const FILES_PARALLEL = 32;
const OUT_OF_REACH = ["ENOENT", "ESTALE", "EACCES"];

/** As `Volume.writersOf`, but a program that lets go of the file within a moment does not count. */
export async function lastingWritersOf(volume: Volume, live: Name): Promise<Writers> {
  let writers = "none" as Writers;
  await until(BRIEFLY, async () => {
    writers = await volume.writersOf(live);
    return !isWritten(writers);
  });
  return writers;
}

/** A path that a change is about to replace, delete or create. */
export interface TakenPath {
  readonly path: FilePath;
  readonly exists: boolean;
}

/** Those of `taken` that are still in use after a moment. */
export async function filesInUse(volume: Volume, taken: readonly TakenPath[]): Promise<FileInUse[]> {
  let suspects = taken;
  let found: FileInUse[] = [];
  await until(BRIEFLY, async () => {
    found = [];
    const directories = Map.groupBy(suspects, ({ path }) => parentOf(path)).values();
    await eachOf(directories, DIRECTORIES_PARALLEL, (siblings) => search(volume, siblings, found));
    const paths = new Set(found.map(({ path }) => path));
    suspects = suspects.filter(({ path }) => paths.has(path));
    return found.length === 0;
  });
  return found;
}

/** Adds those of `siblings` to `found` that are in use now. */
async function search(volume: Volume, siblings: readonly TakenPath[], found: FileInUse[]): Promise<void> {
  const { path: first } = siblings[0] as TakenPath;
  await using directory = await unless(OUT_OF_REACH, volume.locate(first)).catch(ignoreNotPlain);
  if (!directory) return;
  const names = siblings.length < LISTED_PATHS_MIN ? undefined : await namesBeside(volume, first);
  if (names?.size === 0) return;
  const maySidesExist = !names || [...names].some(hasSideEnding);
  await eachOf(siblings, FILES_PARALLEL, async ({ path, exists }) => {
    const candidates = maySidesExist || hasSideEnding(path) ? databaseFilesOf(path) : [];
    const files = exists ? [path] : [];
    await eachOf(candidates, FILES_PARALLEL, async (each) => {
      if (each === path || names?.has(baseNameOf(each)) === false) return;
      const stat = await unless(["ENAMETOOLONG"], volume.stat(directory.beside(each), true));
      if (stat?.type === "file") files.push(each);
    });
    const use = await useOf(volume, directory, path, files);
    if (use) found.push(use);
  });
}

async function namesBeside(volume: Volume, path: FilePath): Promise<Set<string> | undefined> {
  const entries = await unless(OUT_OF_REACH, volume.listLive(parentOf(path) as FilePath)).catch(ignoreNotPlain);
  return entries && new Set(entries.map(({ name }) => name));
}

/** `files` exist, and belong to `path` by their names. They count only if one of them begins as SQLite writes it. */
async function useOf(
  volume: Volume,
  directory: LiveName,
  path: FilePath,
  files: readonly FilePath[],
): Promise<FileInUse | undefined> {
  for (const written of files) {
    const writers = await volume.writersOf(directory.beside(written));
    if (!isWritten(writers)) continue;
    const isDatabase = await hasSqliteFile(volume, directory, files);
    return written === path || isDatabase ? { path, written, writers, isDatabase } : undefined;
  }
  return undefined;
}

async function hasSqliteFile(volume: Volume, directory: LiveName, files: readonly FilePath[]): Promise<boolean> {
  for (const path of files) {
    const reading = volume.readPiece(directory.beside(path), SQLITE_MAGIC_BYTES, 0);
    const start = await unless(OUT_OF_REACH, reading).catch(ignoreNotPlain);
    if (start && beginsAsSqlite(path, start)) return true;
  }
  return false;
}
