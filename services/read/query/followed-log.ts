import { BackupError } from "../../errors/index.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import type { MoveEndFinder, MoveEnds } from "./move-ends.js";
import type { Revisions } from "./revisions.js";

/**
 * The most paths that a log reads at once while it follows a file through its former names. The limit keeps the page
 * token small, which holds one cursor per path.
 */
export const CURSORS_MAX = 64;
const READ_AHEAD = 16;

/** Where a log stands in the revisions of one path. */
export interface PathCursor {
  readonly path: FilePath;
  /** The log continues with the newest revision below this number. 0 means that it starts at the newest of all. */
  readonly before: number;
  /**
   * Which revisions of the path belong to the log:
   *
   * - `all`: every revision. This is the path that the caller asked for.
   * - `file`: the path is a former name of the followed file. An earlier file may have had the same name until it was
   *   moved away. Reading stops at such a move, because the revisions before it belong to that earlier file.
   * - `back`: like `file`, but the revision just read was a restore or rollback. That may have brought the earlier file
   *   back, so a move directly before it does not stop the reading.
   */
  readonly scope: "all" | "file" | "back";
}

interface Reading {
  cursor: PathCursor;
  /** The next revisions, newest first. */
  ahead: RevisionInfo[];
}

/** The revisions of a path, newest first, followed across renames as by `git log --follow`. */
export class FollowedLog {
  private readings: Reading[];
  /** Set when an earlier name was left out because of `CURSORS_MAX`. */
  isTruncated = false;

  constructor(
    private readonly revisions: Revisions,
    private readonly ends: MoveEndFinder,
    private readonly mayRead: (path: string) => boolean,
    cursors: readonly PathCursor[],
  ) {
    this.readings = cursors.filter(({ path }) => mayRead(path)).map((cursor) => ({ cursor, ahead: [] }));
  }

  /** The cursors from which the next page continues. */
  get cursors(): PathCursor[] {
    return this.readings.map(({ cursor }) => cursor);
  }

  /** The next revision, which stays the next until `pass`. Undefined at the end. */
  async peek(): Promise<(MoveEnds & { readonly info: RevisionInfo }) | undefined> {
    for (const reading of this.readings)
      if (reading.ahead.length === 0) reading.ahead = await this.read(reading.cursor);
    this.readings = this.readings.filter(
      ({ cursor, ahead: [next] }) => next && !(cursor.scope === "file" && isDeparture(next)),
    );
    let info: RevisionInfo | undefined;
    for (const { ahead } of this.readings) if (!info || ahead[0]!.timeMs > info.timeMs) info = ahead[0];
    // Within one path, revision numbers decide the order, since timestamps may be wrong.
    for (const { ahead } of this.readings)
      if (ahead[0]!.path === info!.path && ahead[0]!.revision > info!.revision) info = ahead[0];
    if (!info) return undefined;
    const { movedFrom, movedTo } = await this.ends.of(info);
    return { info, movedFrom, movedTo };
  }

  /** Goes past the revision that `peek` has returned. */
  async pass({ info, movedFrom }: MoveEnds & { readonly info: RevisionInfo }): Promise<void> {
    const { path, revision, kind } = info;
    const met = this.readings.filter(({ ahead }) => ahead[0]?.path === path && ahead[0].revision === revision);
    const kept = met.find(({ cursor }) => cursor.scope === "all") ?? met[0]!;
    const earlier = kind === "RESTORE" || kind === "ROLLBACK" ? "back" : "file";
    kept.cursor = { path, before: revision, scope: kept.cursor.scope === "all" ? "all" : earlier };
    kept.ahead.shift();
    this.readings = this.readings.filter((each) => each === kept || !met.includes(each));
    if (!movedFrom || movedFrom.revision === 0 || !this.mayRead(movedFrom.path)) return;
    const cursor: PathCursor = { path: movedFrom.path, before: movedFrom.revision + 1, scope: "file" };
    if (!(await this.isSource(cursor, info))) return;
    if (this.readings.length < CURSORS_MAX) this.readings.push({ cursor, ahead: [] });
    else this.isTruncated = true;
  }

  /**
   * Whether the revisions at the cursor really belong to the file that the move `arrival` took from that path. They may
   * not: if the path's history was removed since, a new file there reuses the same revision numbers.
   */
  private async isSource({ path, before }: PathCursor, arrival: RevisionInfo): Promise<boolean> {
    const departure = await this.revisions.find(path, before).catch((error: unknown) => {
      if (!(error instanceof BackupError)) throw error;
    });
    if (departure) return departure.operation === arrival.operation;
    const [newest] = await this.read({ path, before, scope: "file" });
    return newest !== undefined && newest.record.timeMs <= arrival.timeMs;
  }

  private async read({ path, before, scope }: PathCursor): Promise<RevisionInfo[]> {
    const isKnown = before === 0 || (before > 1 && (await this.revisions.head(path)) !== undefined);
    if (!isKnown) return [];
    // Read ahead less for a former name: most are temporary names with a single revision.
    return (await this.revisions.page(path, before, scope === "all" ? READ_AHEAD : READ_AHEAD / 4)).revisions;
  }
}

const isDeparture = ({ kind, content }: RevisionInfo): boolean => kind === "MOVE" && !content;
