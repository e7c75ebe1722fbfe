/**
 * SQLite applies a WAL or rollback journal to whichever database file lies beside it. So a newer log can revert or
 * corrupt a restored database, and without the log of its time a database may lack commits. This file finds such logs.
 */

import { PathNotFoundError } from "../errors/index.js";
import { allOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import type { FileInfo } from "../model/file-info.js";
import { type FilePath, problemOfPath } from "../model/paths/path.js";
import { beginsAsSqlite, SQLITE_MAGIC_BYTES } from "../model/sqlite-files.js";
import type { SourceRevision } from "../past/past-content.js";
import type { Files } from "../read/query/files.js";
import { codeOf } from "../volume/volume.js";
import type { RestoreDependencies } from "./dependencies.js";

/** SQLite applies no file that does not begin as a log, so a name alone proves nothing. */
const ENDINGS = ["-wal", "-journal"];

/** Whether a log could have this name. */
export const isDatabaseLog = (path: string): boolean => ENDINGS.some((ending) => path.endsWith(ending));

export const databaseOf = (log: FilePath): FilePath => log.slice(0, log.lastIndexOf("-")) as FilePath;

export const logsOf = (path: string): FilePath[] =>
  ENDINGS.map((ending) => `${path}${ending}` as FilePath).filter((each) => !problemOfPath(each));

const warningOf = (log: string): string =>
  `${log} stays as it is now, and SQLite would apply it to the restored database. Before you open the database, restore that file too, or move it away.`;

const doubtOf = (log: string): string =>
  `${log} could not be examined. If it is the log of a restored database, restore it too, or move it away.`;

/** The errors which prove that no log is at a path. Where the service has no access, it restores no database either. */
const NO_LOG = ["ENOENT", "ENOTDIR", "ENAMETOOLONG", "EACCES"];

export interface DatabaseLog {
  readonly path: FilePath;
  /** Undefined if the path could not be examined, or `isGone`. */
  readonly live?: FileInfo;
  /** The path has no log now, but should have one after the restore. */
  readonly isGone?: true;
  /** What to say if the log stays. */
  readonly warning: string;
}

/**
 * The logs of SQLite among `paths`, and the paths that could not be examined. It never throws, because a rollback asks
 * after its commit.
 */
export async function logsAmong(files: Pick<Files, "peekAll" | "open">, paths: readonly FilePath[]) {
  const doubt = (path: FilePath): DatabaseLog[] => [{ path, warning: doubtOf(path) }];
  const examine = async (live: FileInfo | undefined): Promise<DatabaseLog[]> => {
    if (live?.type !== "file" || live.sizeBytes < SQLITE_MAGIC_BYTES) return [];
    const path = live.path as FilePath;
    try {
      await using handle = (await files.open(path)).handle;
      const start = Buffer.alloc(SQLITE_MAGIC_BYTES);
      await handle.read(start, 0);
      return beginsAsSqlite(path, start) ? [{ path, live, warning: warningOf(path) }] : [];
    } catch (error) {
      return error instanceof PathNotFoundError ? [] : doubt(path);
    }
  };
  const among = async (some: readonly FilePath[]) => (await allOf((await files.peekAll(some)).map(examine))).flat();
  const alone = (path: FilePath): Promise<DatabaseLog[]> =>
    among([path]).catch((error: unknown) => (NO_LOG.includes(codeOf(error) ?? "") ? [] : doubt(path)));
  return await among(paths).catch(async () => (await allOf(paths.map(alone))).flat());
}

export const goneLog = (path: FilePath): DatabaseLog => ({
  path,
  isGone: true,
  warning: `${path} was not restored, and its database is incomplete without it. Restore that file, too, before you open the database.`,
});

/** Whether the source of a restore begins as a log. One that cannot be read counts, so that its step reports the cause. */
export async function wasLog(
  { files, revisions, store }: Pick<RestoreDependencies, "files" | "revisions" | "store">,
  { path, type, sizeBytes, revision, stamp }: SourceRevision,
): Promise<boolean> {
  if (type !== "file" || sizeBytes < SQLITE_MAGIC_BYTES) return false;
  if (stamp) return (await logsAmong(files, [path as FilePath])).length > 0;
  const begins = async (): Promise<boolean> => {
    const { content } = await revisions.find(path as FilePath, revision);
    const chunks = content ? await Array.fromAsync(store.read(content, 0, SQLITE_MAGIC_BYTES)) : [];
    return beginsAsSqlite(path, Buffer.concat(chunks));
  };
  return (await asHint(begins())) ?? true;
}
