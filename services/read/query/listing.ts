import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import type { FileInfo } from "../../model/file-info.js";
import { baseNameOf, type FilePath, parentOf, problemOfPath } from "../../model/paths/path.js";
import { isDenied } from "../../volume/denied.js";
import { listAhead, threadVolumes } from "../../volume/thread/thread.js";
import { codeOf, type EntryType, type LiveEntry, NotPlainError, unless, type Volume } from "../../volume/volume.js";
import { Directories, slicesOf } from "./directories.js";
import type { Files } from "./files.js";

/** The most entries per yielded batch. Batching is faster, because a `yield` costs more than processing one entry. */
const RUN_ENTRIES = 128;
/** How many entries one round trip to the I/O thread lists ahead. Writes wait about a millisecond for it. */
const AHEAD_ENTRIES = 256;

/** The state of one call of `runsBelow`. */
interface Descent {
  readonly recursive: boolean;
  readonly id: string | undefined;
  /** The entries that are not yielded yet. */
  readonly run: ListedPath[];
  /** The directories that are still to be entered, the next one last. */
  readonly coming: FilePath[];
  readonly ahead: Map<string, LiveEntry[] | undefined>;
}

/**
 * A directory entry that the API cannot address, for example because its path is too long or it is the file system's
 * snapshot directory. Listings report such entries separately from the files.
 */
export interface LeftOut {
  readonly directory: FilePath | "";
  /** The name in its escaped form (model/paths/spelling.ts), in UTF-8. */
  readonly name: Uint8Array;
  readonly type: EntryType;
  /** What is wrong with the name, as a phrase without a subject, such as "holds the snapshots of the file system". */
  readonly problem: string;
  /**
   * Marks a placeholder for the contents of a directory that the service may not list. It comes right after that
   * directory.
   */
  readonly isUnreadable?: true;
}

export interface ListingPage {
  readonly files: FileInfo[];
  readonly leftOut: LeftOut[];
  /** The last path of this page, after which the next page begins; undefined on the last page. */
  readonly next: Uint8Array | undefined;
}

export type ListedPath = { readonly path: FilePath; readonly type: EntryType } | LeftOut;

/** Lists live directories in pages. Paths are sorted by component, so a directory comes right before its content. */
export class Listing {
  private readonly directories: Directories;

  constructor(
    private readonly volume: Volume,
    readonly files: Pick<Files, "peekAll">,
    /** The most entries of one directory; a larger one is refused with LIMIT_EXCEEDED. */
    private readonly entriesMax: number,
  ) {
    this.directories = new Directories(volume, entriesMax);
  }

  /**
   * Returns up to `count` entries after the path `after`. `LeftOut` entries count towards that limit. Pass the same
   * `id` for all pages of a listing. Later pages may omit entries that were created after the first page.
   */
  async page(
    directory: FilePath | "",
    options: { recursive: boolean; after: Uint8Array; count: number; id?: string },
  ): Promise<ListingPage> {
    const found: ListedPath[] = [];
    for await (const run of this.runsBelow(directory, options.recursive, options.after, options.id)) {
      found.push(...run);
      if (found.length > options.count) break;
    }
    const wanted = found.slice(0, options.count);
    const paths = wanted.flatMap((each) => (isLeftOut(each) ? [] : [each.path]));
    const files = (await this.files.peekAll(paths)).filter((info) => info !== undefined);
    // Take the cursor from the listed names, because `files` lacks the entries that were removed before their stat.
    const last = found.length > options.count ? wanted.at(-1) : undefined;
    return { files, leftOut: wanted.filter(isLeftOut), next: last && bytesOfPath(last) };
  }

  /** Yields all entries below `directory` that sort after the path `after`, including the `LeftOut` entries. */
  async *entriesBelow(
    directory: FilePath | "",
    recursive: boolean,
    after: Uint8Array,
    id?: string,
  ): AsyncGenerator<ListedPath> {
    for await (const run of this.runsBelow(directory, recursive, after, id)) yield* run;
  }

  /** Like `entriesBelow`, in batches. */
  async *runsBelow(
    directory: FilePath | "",
    recursive: boolean,
    after: Uint8Array,
    id?: string,
  ): AsyncGenerator<ListedPath[]> {
    const within = directory === "" ? after : after.subarray(Buffer.byteLength(directory) + 1);
    const descent: Descent = { recursive, id, run: [], coming: [], ahead: new Map() };
    yield* this.below(directory, within.length === 0 ? [] : namesIn(within), true, descent);
    yield descent.run;
  }

  private async *below(
    directory: FilePath | "",
    [from = NOTHING, ...rest]: readonly Uint8Array[],
    isTop: boolean,
    descent: Descent,
  ): AsyncGenerator<ListedPath[]> {
    const { recursive, id, run, coming } = descent;
    const listed = isTop || from.length > 0 ? undefined : await this.ahead(directory, descent);
    // A directory that is read alone may be slow or fail, and the caller may have enough without it.
    if (!listed && run.length > 0) yield run.splice(0);
    const entries = listed ? slicesOf(listed, 0) : await this.entries(directory, from, isTop, id);
    if (entries === "unreadable") return void run.push(...unreadableAfter(directory as FilePath, from));
    let isFirst = from.length > 0;
    for (const some of entries) {
      const all = some.map((entry) => inDirectory(directory, entry));
      for (const found of recursive ? all.toReversed() : []) if (isDirectory(found)) coming.push(found.path);
      for (const found of all) {
        const isListed = isFirst && Buffer.compare(Buffer.from(some[0]!.name), from) === 0;
        isFirst = false;
        if (!isListed && run.push(found) >= RUN_ENTRIES) yield run.splice(0);
        if (recursive && isDirectory(found)) yield* this.below(coming.pop()!, isListed ? rest : [], false, descent);
      }
      await yieldIfDue();
    }
  }

  /** On a local volume, lists a directory together with the next ones. Undefined if it must be read alone. */
  private async ahead(directory: string, { coming, ahead }: Descent): Promise<LiveEntry[] | undefined> {
    const local = threadVolumes.get(this.volume);
    if (local && !ahead.has(directory)) {
      const wanted = [directory, ...coming.slice(-AHEAD_ENTRIES / 4).reverse()].filter((each) => !ahead.has(each));
      for (const each of (await asHint(listAhead(local.root, wanted, AHEAD_ENTRIES))) ?? []) ahead.set(...each);
    }
    const entries = ahead.get(directory);
    ahead.delete(directory);
    return entries && entries.length <= this.entriesMax ? entries : undefined;
  }

  private async entries(
    directory: FilePath | "",
    from: Uint8Array,
    isTop: boolean,
    id: string | undefined,
  ): Promise<Iterable<LiveEntry[]> | "unreadable"> {
    try {
      return (await unless(isTop ? [] : ["ENOENT", "ENOTDIR"], this.directories.read(directory, from, id))) ?? [];
    } catch (error) {
      if (error instanceof NotPlainError && !isTop) return [];
      if (isDenied(error) && !isTop) return "unreadable";
      if (error instanceof NotPlainError) throw new PathNotPlainError({ path: directory, what: error.what });
      if (codeOf(error) === "ENOENT") throw new PathNotFoundError({ path: directory });
      if (codeOf(error) === "ENOTDIR") throw new PathNotPlainError({ path: directory, what: "file" });
      throw error;
    }
  }
}

const NOTHING = new Uint8Array();
const SLASH = "/".charCodeAt(0);

export const isLeftOut = (found: ListedPath): found is LeftOut => "problem" in found;

const isDirectory = (found: ListedPath): found is Exclude<ListedPath, LeftOut> =>
  found.type === "directory" && !isLeftOut(found);

/** Returns the path of an entry of `directory`, or a `LeftOut` with the reason why the API cannot address the entry. */
function inDirectory(directory: FilePath | "", entry: LiveEntry): ListedPath {
  const path = directory === "" ? entry.name : `${directory}/${entry.name}`;
  const problem = entry.isSnapshots ? "holds the snapshots of the file system" : problemOfPath(path);
  if (problem === undefined) return { path: path as FilePath, type: entry.type };
  return { directory, name: Buffer.from(entry.name), type: entry.type, problem };
}

/**
 * A dummy entry name that sorts before all real names. The cursor `<directory>/<REPORTED>` in a page token means that
 * the unreadable directory has already been reported.
 */
const REPORTED = Buffer.from([1]);

/** The placeholder for an unreadable directory, unless the page token's `name` shows that it was reported already. */
export const unreadableAfter = (path: FilePath, name: Uint8Array): LeftOut[] =>
  REPORTED.equals(name)
    ? []
    : [
        {
          directory: parentOf(path) as FilePath | "",
          name: Buffer.from(baseNameOf(path)),
          type: "directory",
          problem: "the service's user may not list it",
          isUnreadable: true,
        },
      ];

/** The position of an entry in a listing. */
export function bytesOfPath(found: LeftOut | Pick<FileInfo, "path">): Uint8Array {
  if (!("problem" in found)) return Buffer.from(found.path);
  const { directory, name, isUnreadable } = found;
  const below = isUnreadable ? [Buffer.from("/"), REPORTED] : [];
  return Buffer.concat([Buffer.from(directory && `${directory}/`), name, ...below]);
}

/** Splits a path into its components. */
function namesIn(path: Uint8Array): Uint8Array[] {
  const end = path.indexOf(SLASH);
  return end < 0 ? [path] : [path.subarray(0, end), ...namesIn(path.subarray(end + 1))];
}
