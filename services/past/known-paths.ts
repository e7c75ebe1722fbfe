import { headKeyOf, pathOfKey } from "../history/heads/entry.js";
import type { FilePath } from "../model/paths/path.js";
import { firstIndex } from "../model/search.js";
import type { KnownPage, KnownPath, Pager } from "./known-pages.js";

const PATHS_MIN = 32;
const PATHS_MAX = 1024;
/**
 * How many pages of paths are cached. The walk sometimes reads far ahead, to see whether a name has paths below it.
 * With a cache of one page, that read would evict the page at the walk's position.
 */
const WINDOWS_MAX = 4;
/** The most entries per yielded batch. Batching is faster, because a `yield` costs more than processing one entry. */
const RUN_ENTRIES = 256;
/** The highest code point. Almost no name begins with it, so a seek to `directory/LAST` skips the whole subtree. */
const LAST = headKeyOf("\u{10ffff}");
const END = { key: "", path: "" as FilePath };

/** The page that follows the key `after`. */
interface Window extends KnownPage {
  readonly after: string;
}

/** An entry of a directory, according to the history. */
export interface KnownEntry extends KnownPath {
  /** Whether history lists the path itself. If not, it is only the parent of such paths. */
  readonly isManaged: boolean;
  /** Whether a path below it has revisions. */
  readonly hasBelow: boolean;
}

/**
 * Lists the paths that have revisions, one directory at a time. The history is a flat list of full paths in byte order,
 * so this class seeks past the subtree of each entry (a skip scan). Listing a directory then costs time in proportion
 * to its entries, not to its subtree.
 */
export class KnownPaths {
  private windows: Window[] = [];
  private pager: Promise<Pager> | undefined;
  /**
   * A count of recent cache hits, halved whenever the walk needs a new page. The size of that page is proportional to
   * it, so a sequential walk reads large pages, and a walk that mostly seeks reads small ones.
   */
  private hits = 0;

  constructor(private readonly openPager: () => Promise<Pager>) {}

  async hasBelow(path: string): Promise<boolean> {
    const prefix = `${headKeyOf(path)}/`;
    return (await this.following(prefix)).key.startsWith(prefix);
  }

  /** Drops the cache, so that later calls see all paths that have revisions now. */
  refresh(): void {
    this.windows = [];
    this.pager = undefined;
  }

  /** The entries of `directory` after the name `after`, in the byte order of their names. */
  async *entriesIn(directory: string, after: Buffer): AsyncGenerator<KnownEntry[]> {
    const prefix = directory === "" ? "" : `${headKeyOf(directory)}/`;
    const run: KnownEntry[] = [];
    let lastKey = prefix + after.toString("latin1");
    // `after` may be invalid UTF-8. Seek to its longest valid prefix, which sorts no later.
    for (let position = prefix + headKeyOf(after.toString().split("\ufffd", 1)[0]!); ; ) {
      let next = this.cached(position);
      // Yield when the batch is full, and also before reading another page. The caller descends into the yielded
      // directories, and should do so before that read evicts their paths from the cache.
      if (run.length >= (next ? RUN_ENTRIES : 1)) yield run.splice(0);
      next ??= await this.following(position);
      if (next === END || !next.key.startsWith(prefix)) return yield run;
      const slash = next.key.indexOf("/", prefix.length);
      const key = slash < 0 ? next.key : next.key.slice(0, slash);
      position = slash < 0 || next.key.startsWith(LAST, slash + 1) ? next.key : `${key}/${LAST}`;
      if (key <= lastKey) continue;
      // Entries must be listed by name, so the directory `a` comes before `a.txt`. But `a` may appear in the flat list
      // only as part of `a/b`, which sorts after `a.txt` because "." is less than "/". So before listing a name, look
      // ahead for paths below each of its prefixes that is followed by a byte less than "/".
      for (let end = prefix.length + 1; end <= key.length; end++) {
        if (end < key.length && (key[end]! >= "/" || lastKey.startsWith(key.slice(0, end)))) continue;
        const below = `${key.slice(0, end)}/`;
        const hasBelow =
          end === slash || (this.cached(below) ?? (await this.ahead(below, next.key))).key.startsWith(below);
        if (end === next.key.length) run.push({ key, path: next.path, row: next.row, isManaged: true, hasBelow });
        else if (hasBelow) run.push(parentEntry(key.slice(0, end)));
      }
      lastKey = key;
    }
  }

  /** The first path after `key`, or END. Undefined if no cached page covers `key`. */
  private cached(key: string): KnownPath | undefined {
    for (const { after, paths, isLast } of this.windows) {
      if (key < after || (!isLast && key >= paths.at(-1)!.key)) continue;
      this.hits += 1;
      return paths[firstIndex(paths.length, (at) => paths[at]!.key > key)] ?? END;
    }
    return undefined;
  }

  /**
   * The first path after `key`, for a lookahead far beyond the walk's position `current`. On a cache miss it reads a
   * minimal page, because the walk does not need the other paths there yet.
   */
  private async ahead(key: string, current: string): Promise<KnownPath> {
    await this.following(current);
    return this.cached(key) ?? (await this.read(key, 1));
  }

  private async following(key: string): Promise<KnownPath> {
    const cached = this.cached(key);
    if (cached) return cached;
    const count = Math.min(PATHS_MAX, Math.max(PATHS_MIN, 2 * this.hits));
    this.hits >>= 1;
    return await this.read(key, count);
  }

  private async read(key: string, count: number): Promise<KnownPath> {
    this.pager ??= this.openPager();
    const page = await (await this.pager)(pathOfKey(key), count);
    if (this.windows.unshift({ ...page, after: key }) > WINDOWS_MAX) this.windows.pop();
    return page.paths[0] ?? END;
  }
}

const parentEntry = (key: string): KnownEntry => ({ key, path: pathOfKey(key), isManaged: false, hasBelow: true });
