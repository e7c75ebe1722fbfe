import { keyOf } from "../history/heads/entry.js";
import type { FilePath } from "../model/path.js";
import { firstIndex } from "../model/search.js";
import type { ManagedPaths } from "./managed-paths.js";

const PATHS_MIN = 32;
const PATHS_MAX = 1024;
/** A look ahead must not push out the window in which the walk goes on. */
const WINDOWS_MAX = 4;
/** Hardly a name begins with this character, so a search from it passes over a whole directory. */
const LAST = "\u{10ffff}";

/** All paths that follow the key `after`, up to the last of `keys`; or up to the end, if `isLast`. */
interface Window {
  readonly after: string;
  readonly keys: readonly string[];
  readonly paths: readonly FilePath[];
  readonly isLast: boolean;
}

/** An entry of a directory by history: it may have revisions itself, or paths below it have. */
export interface KnownName {
  readonly name: string;
  readonly hasBelow: boolean;
}

/**
 * The paths of one tree that have revisions, by directory. History lists whole paths in byte order, so this class jumps
 * over what lies below an entry: a directory costs its entries, and not its subtree.
 */
export class KnownPaths {
  private readonly windows: Window[] = [];
  private pager: ReturnType<ManagedPaths["pager"]> | undefined;
  /** How many answers the windows have given since the last read. A walk that jumps gets small windows. */
  private hits = 0;

  constructor(
    private readonly managed: Pick<ManagedPaths, "pager">,
    private readonly tree: FilePath | "",
  ) {}

  async hasBelow(path: string): Promise<boolean> {
    return (await this.following(`${path}/`))?.startsWith(`${path}/`) ?? false;
  }

  /** The names in `directory` behind the name `after`, in byte order. */
  async *namesIn(directory: string, after: Buffer): AsyncGenerator<KnownName> {
    const prefix = directory === "" ? "" : `${directory}/`;
    let lastKey = after.toString("latin1");
    // The name of a live entry need not be UTF-8. Its part before the first such byte sorts no later.
    for (let position = prefix + after.toString().split("\ufffd", 1)[0]; ; ) {
      const path = await this.following(position);
      if (!path?.startsWith(prefix)) return;
      const slash = path.indexOf("/", prefix.length);
      const name = path.slice(prefix.length, slash < 0 ? undefined : slash);
      position = slash < 0 || path.startsWith(LAST, slash + 1) ? path : `${prefix}${name}/${LAST}`;
      if (keyOf(name) <= lastKey) continue;
      // `a.txt` sorts before `a/b`, but behind the directory `a`.
      for (let end = 1; end < name.length; end++) {
        if (name[end]! >= "/") continue;
        const start = name.slice(0, end);
        if (keyOf(start) > lastKey && (await this.hasBelow(prefix + start))) yield { name: start, hasBelow: true };
      }
      lastKey = keyOf(name);
      yield { name, hasBelow: slash >= 0 || (await this.hasBelow(path)) };
    }
  }

  private async following(position: string): Promise<FilePath | undefined> {
    const key = keyOf(position);
    const covers = ({ after, keys, isLast }: Window) => after <= key && (isLast || key < keys.at(-1)!);
    const { keys, paths } = this.windows.find(covers) ?? (await this.read(position));
    this.hits += 1;
    return paths[firstIndex(keys.length, (at) => keys[at]! > key)];
  }

  private async read(position: string): Promise<Window> {
    const count = Math.min(PATHS_MAX, Math.max(PATHS_MIN, 2 * this.hits));
    this.hits >>= 1;
    this.pager ??= this.managed.pager(this.tree);
    const paths = await (await this.pager)(position, count);
    const window = { after: keyOf(position), keys: paths.map(keyOf), paths, isLast: paths.length < count };
    if (this.windows.unshift(window) > WINDOWS_MAX) this.windows.pop();
    return window;
  }
}
