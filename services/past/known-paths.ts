import { headKeyOf, pathOfKey } from "../history/heads/entry.js";
import type { FilePath } from "../model/path.js";
import { firstIndex } from "../model/search.js";
import type { KnownPage, KnownPath, Pager } from "./known-pages.js";

const PATHS_MIN = 32;
const PATHS_MAX = 1024;
/** A look ahead must not push out the window in which the walk goes on. */
const WINDOWS_MAX = 4;
/** Entries are handed on in runs, because a step of an asynchronous generator costs more than an entry. */
const RUN_ENTRIES = 256;
/** Hardly a name begins with this character, so a search from it passes over a whole directory. */
const LAST = headKeyOf("\u{10ffff}");
const END = { key: "", path: "" as FilePath };

/** The page that follows the key `after`. */
interface Window extends KnownPage {
  readonly after: string;
}

/** An entry of a directory by history. */
export interface KnownEntry extends KnownPath {
  /** Whether history lists the path itself. If not, it is only the parent of such paths. */
  readonly isManaged: boolean;
  /** Whether a path below it has revisions. */
  readonly hasBelow: boolean;
}

/**
 * The paths of one tree that have revisions, by directory. History lists whole paths in byte order, so this class jumps
 * over what lies below an entry: a directory costs its entries, and not its subtree.
 */
export class KnownPaths {
  private windows: Window[] = [];
  private pager: Promise<Pager> | undefined;
  /** How many answers the windows have given since the last read. A walk that jumps gets small windows. */
  private hits = 0;

  constructor(private readonly openPager: () => Promise<Pager>) {}

  async hasBelow(path: string): Promise<boolean> {
    const prefix = `${headKeyOf(path)}/`;
    return (await this.following(prefix)).key.startsWith(prefix);
  }

  /** Later answers include all paths that have revisions now. */
  refresh(): void {
    this.windows = [];
    this.pager = undefined;
  }

  /** The entries of `directory` behind the name `after`, in the byte order of their names. */
  async *entriesIn(directory: string, after: Buffer): AsyncGenerator<KnownEntry[]> {
    const prefix = directory === "" ? "" : `${headKeyOf(directory)}/`;
    const run: KnownEntry[] = [];
    let lastKey = prefix + after.toString("latin1");
    // The name of a live entry need not be UTF-8. Its part before the first such byte sorts no later.
    for (let position = prefix + headKeyOf(after.toString().split("\ufffd", 1)[0]!); ; ) {
      let next = this.cached(position);
      // A walk enters the directories of the run before the next read, while their paths are still in a window.
      if (run.length >= (next ? RUN_ENTRIES : 1)) yield run.splice(0);
      next ??= await this.following(position);
      if (next === END || !next.key.startsWith(prefix)) return yield run;
      const slash = next.key.indexOf("/", prefix.length);
      const key = slash < 0 ? next.key : next.key.slice(0, slash);
      position = slash < 0 || next.key.startsWith(LAST, slash + 1) ? next.key : `${key}/${LAST}`;
      if (key <= lastKey) continue;
      // `a.txt` sorts before `a/b`, but behind the directory `a`. So each such start of the name may be a directory.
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

  /** The first path behind `key`, or END. Undefined if no window has the answer. */
  private cached(key: string): KnownPath | undefined {
    for (const { after, paths, isLast } of this.windows) {
      if (key < after || (!isLast && key >= paths.at(-1)!.key)) continue;
      this.hits += 1;
      return paths[firstIndex(paths.length, (at) => paths[at]!.key > key)] ?? END;
    }
    return undefined;
  }

  /** `following` for a key that may lie far ahead of `current`. It reads little there: the walk comes by later. */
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
