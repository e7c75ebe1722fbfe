import { createHash } from "node:crypto";
import { type FileInfo, FileOpsService, FileType, isReason, type LeftOutEntry } from "@safefile/client";
import { baseName, type CommandContext } from "../command-context.js";
import { CliError } from "../failure.js";
import { leftOutOf, relativeOfLeftOut } from "../left-out.js";
import { isInGit, namesGit } from "./git.js";

const PAGE_SIZE = 500;
/** How long one tool call walks the tree before it returns a cursor. MCP hosts time out a call after about a minute. */
const WALK_MS_MAX = 10_000;
/** The size budget for the names of skipped entries in an answer. Further ones are only counted. */
const NAMES_BYTES_MAX = 600;

/** Where a walk resumes: at an entry, or inside a file. */
export interface Position {
  readonly pageToken: string;
  /** The entry's path as a latin1 string, with one character per byte, so that strings compare in byte order. */
  readonly key: string;
  /**
   * Set to resume within a file. `line` is the index of the next line to search. `digest` is a hash of the file's etag,
   * which shows whether the file has changed since.
   */
  readonly inside?: readonly [line: number, digest: string];
}

/**
 * One step of a walk: a listed entry (`file`), or an entry that the service omitted from the listing (`leftOut`). A
 * step with neither marks the start of the next page.
 */
export interface Stop {
  readonly position: Position;
  /** The path relative to the directory that is searched. */
  readonly relative: string;
  readonly file?: FileInfo;
  readonly leftOut?: LeftOutEntry;
}

export const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 8);

/** The sort key. The service sorts paths component by component, so the slash sorts before every other byte. */
const orderOf = ({ key }: Position): string => key.replaceAll("/", "\0");

/**
 * Walks a tree for one call of a tool that lists or searches. A large search takes several calls: each can stop at any
 * entry, and returns a cursor from which the next call resumes. The walk also collects the entries that could not be
 * searched.
 */
export class Walk {
  readonly from: Position;
  private readonly endMs = performance.now() + WALK_MS_MAX;
  private readonly passed = new Map<string, { reason: string; count: number; first: string[] }>();
  private namesBytes = 0;

  /** `question` holds all tool arguments that affect the results. A cursor is valid only with the same `question`. */
  constructor(
    private readonly context: CommandContext,
    private readonly top: string,
    private readonly question: unknown,
    cursor: string,
  ) {
    const [position = ""] = cursor.split(".");
    // A cursor is `<position>.<checksum>`, as built by `sealed`. Verify the checksum: a language model may miscopy the
    // cursor, and a wrong position would silently skip files.
    if (cursor !== "" && cursor !== this.sealed(position))
      throw new CliError("The cursor is not from this search. Copy it exactly, and leave the other arguments alone.");
    const [pageToken = "", key = "", inside] = cursor ? JSON.parse(Buffer.from(position, "base64url").toString()) : [];
    this.from = { pageToken, key, ...(inside && { inside }) };
  }

  /**
   * Yields the steps of the walk at and below `path`, one page of the listing at a time. It enters a `.git` only if
   * `path` or the caller's `pattern` names one.
   */
  async *pages(path: string, recursive: boolean, pattern = ""): AsyncGenerator<Stop[]> {
    const { client, volume, signal } = this.context;
    const entersGit = namesGit(path) || namesGit(pattern);
    let { pageToken } = this.from;
    do {
      const request = { volume, path, recursive, pageSize: PAGE_SIZE, pageToken };
      const page = await client
        .call(FileOpsService.method.listFiles, request, { signal })
        .catch(async (error) => ({ files: [await this.fileAt(path, error)], leftOut: [], nextPageToken: "" }));
      const stops = [
        ...page.files.map((file) => this.stopAtFile(file, pageToken)),
        ...page.leftOut.map((entry) => this.stopAtLeftOut(entry, pageToken)),
      ]
        .filter(({ position }) => orderOf(position) >= orderOf(this.from) && (entersGit || !isInGit(position.key)))
        .sort((one, other) => (orderOf(one.position) < orderOf(other.position) ? -1 : 1));
      pageToken = page.nextPageToken;
      yield pageToken ? [...stops, { position: { ...this.from, pageToken }, relative: "" }] : stops;
    } while (pageToken);
  }

  /** Whether the time is up. Check it only after the first entry, so that every call makes progress. */
  get isOver(): boolean {
    return performance.now() > this.endMs;
  }

  /** Records an entry that cannot be searched. `reason` completes the sentence "the entry …". */
  pass(path: string, reason: string): void {
    const group = this.passed.get(reason) ?? { reason, count: 0, first: [] };
    this.passed.set(reason, group);
    group.count += 1;
    this.namesBytes += Buffer.byteLength(path);
    if (group.count === 1 || this.namesBytes <= NAMES_BYTES_MAX) group.first.push(path);
  }

  passLeftOut(entry: LeftOutEntry): void {
    this.pass(leftOutOf(entry).path, entry.unreadable ? entry.reason : "has no valid path");
  }

  /** The fields of the answer that report skipped entries and the next cursor. Omit `next` if the walk is complete. */
  facts(next?: Position) {
    const position = next && Buffer.from(JSON.stringify([next.pageToken, next.key, next.inside])).toString("base64url");
    return {
      notSearched: this.passed.size > 0 ? [...this.passed.values()] : undefined,
      nextCursor: position && this.sealed(position),
    };
  }

  private sealed(position: string): string {
    return `${position}.${digestOf(JSON.stringify([position, this.top, this.question]))}`;
  }

  /** The fallback when `path` cannot be listed: returns its stat result if it is a file, and throws otherwise. */
  private async fileAt(path: string, refusal: unknown): Promise<FileInfo> {
    const { client, signal } = this.context;
    const file = isReason(refusal, "PATH_INVALID") ? await client.stat(path, { signal }) : undefined;
    if (!file || file.type === FileType.DIRECTORY) throw refusal;
    if (file.type !== FileType.SYMLINK) return file;
    throw new CliError(`${path} is a symbolic link. These tools follow no link; list its directory for the target.`);
  }

  private stopAtFile(file: FileInfo, pageToken: string): Stop {
    const { path } = file;
    const relative = path === this.top ? baseName(path) : path.slice(this.top ? this.top.length + 1 : 0);
    return { position: { pageToken, key: Buffer.from(path).toString("latin1") }, relative, file };
  }

  private stopAtLeftOut(leftOut: LeftOutEntry, pageToken: string): Stop {
    const { directory, name } = leftOut;
    const key = Buffer.concat([
      Buffer.from(directory && `${directory}/`),
      name,
      Buffer.from(leftOut.unreadable ? "/" : ""),
    ]).toString("latin1");
    return { position: { pageToken, key }, relative: relativeOfLeftOut(leftOut, this.top), leftOut };
  }
}
