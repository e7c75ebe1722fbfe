/**
 * SQLite applies a WAL or rollback journal to whichever database file lies beside it. So a log that is not restored
 * with its database can revert or corrupt it. This file produces the warnings for that.
 */

import { allOf } from "../model/async/each.js";
import { sameBytes } from "../model/content.js";
import type { FileInfo } from "../model/file-info.js";
import { type FilePath, problemOfPath } from "../model/paths/path.js";
import type { SourceRevision } from "../past/past-content.js";
import type { PastTree } from "../past/past-tree.js";
import type { Files } from "../read/query/files.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import { TreeGlobs } from "../read/query/tree-globs.js";
import { codeOf } from "../volume/volume.js";
import type { RestoreRequest } from "./request.js";

interface Noted {
  readonly target: FilePath;
  readonly source: SourceRevision | undefined;
  readonly note?: string | undefined;
}

const ENDINGS = ["-wal", "-journal"];

export const isDatabaseLog = (path: string): boolean => ENDINGS.some((ending) => path.endsWith(ending));

const logsOf = (path: string): FilePath[] =>
  ENDINGS.map((ending) => `${path}${ending}` as FilePath).filter((each) => !problemOfPath(each));

const hasEntries = (live: FileInfo | undefined): live is FileInfo => live?.type === "file" && live.sizeBytes > 0;

const warningOf = (log: string): string =>
  `${log} stays as it is now, and a database would apply it to this file. Before you open the database, restore that file too, or move it away.`;

const doubtOf = (log: string): string =>
  `${log} could not be examined. If this file is a database and that log exists, restore the log too, or move it away.`;

/** The errors which prove that no log is at a path. Where the service has no access, it restores no database either. */
const NO_LOG = ["ENOENT", "ENOTDIR", "ENAMETOOLONG", "EACCES"];

interface Log {
  readonly path: string;
  /** Undefined if the path could not be examined. */
  readonly live?: FileInfo;
  readonly warning: string;
}

/**
 * The non-empty files among `logs`, and the paths that could not be examined. An error gives a warning and no failure,
 * because a rollback asks after its commit.
 */
async function found(files: Pick<Files, "peekAll">, logs: readonly FilePath[]): Promise<Log[]> {
  const among = async (paths: readonly FilePath[]): Promise<Log[]> =>
    (await files.peekAll(paths))
      .filter(hasEntries)
      .map((live) => ({ path: live.path, live, warning: warningOf(live.path) }));
  const alone = (path: FilePath): Promise<Log[]> =>
    among([path]).catch((error: unknown) =>
      NO_LOG.includes(codeOf(error) ?? "") ? [] : [{ path, warning: doubtOf(path) }],
    );
  return await among(logs).catch(async () => (await allOf(logs.map(alone))).flat());
}

/** The warnings for a database that was restored without its WAL or journal. */
export async function logsBeside(
  files: Pick<Files, "peekAll">,
  path: FilePath,
  mayRead: (path: string) => boolean,
): Promise<string[]> {
  return (await found(files, logsOf(path).filter(mayRead))).map(({ warning }) => warning);
}

/**
 * Warns when a restore selects a database but not its log. Selected logs that are left in place are reported by
 * `Selection` instead.
 */
export class DatabaseLogs {
  private readonly globs: readonly TreeGlobs[];

  constructor(
    private readonly files: Pick<Files, "peekAll">,
    private readonly past: PastTree,
    private readonly request: RestoreRequest,
    private readonly mayRead: (path: string) => boolean,
  ) {
    const { include, exclude, snapshot } = request;
    this.globs = [
      ...(include.length + exclude.length > 0 ? [new TreeGlobs(request)] : []),
      ...(snapshot?.exclude.length ? [globsOf(snapshot)] : []),
    ];
  }

  /** Adds the warnings. An unchanged database gets one too, since all its newer changes may be in its log. */
  async noted<T extends Noted>(batch: readonly T[]): Promise<T[]> {
    if (this.request.tree && this.globs.length === 0) return [...batch];
    const outside: FilePath[] = [];
    for (const { target, source } of batch)
      for (const log of source?.type === "file" ? logsOf(target) : [])
        if (!(await this.selects(log)) && this.mayRead(log)) outside.push(log);
    const logs = await found(this.files, outside);
    const areAsThen = await allOf(logs.map(({ live }) => live && this.isAsThen(live)));
    const warnings = new Map(logs.filter((_, at) => !areAsThen[at]).map(({ path, warning }) => [path, warning]));
    return batch.map((each) => {
      const log = warnings.size > 0 && each.source && logsOf(each.target).find((path) => warnings.has(path));
      return log ? { ...each, note: `${each.note ? `${each.note} ` : ""}${warnings.get(log)}` } : each;
    });
  }

  private async selects(log: FilePath): Promise<boolean> {
    const { path, target = path } = this.request;
    if (!this.request.tree || (target !== "" && !log.startsWith(`${target}/`))) return false;
    for (const each of this.globs) if (!(await each.selects(`${path}${log.slice(target.length)}`))) return false;
    return true;
  }

  private async isAsThen(live: FileInfo): Promise<boolean> {
    if (this.request.target !== undefined) return false;
    const [{ held } = { held: undefined }] = await this.past.of([live.path as FilePath]);
    if (held?.is !== "content") return false;
    const { stamp, sha256 } = held.source;
    return stamp !== undefined || (!!sha256 && !!live.sha256 && sameBytes(sha256, live.sha256));
  }
}
