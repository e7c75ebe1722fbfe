import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../model/cache-limit.js";
import { type FilePath, parentOf } from "../model/paths/path.js";
import type { Stat, Volume } from "../volume/volume.js";
import { TICK_MS } from "./directory-then.js";
import { DIRECTORIES_MAX } from "./found-directories.js";
import { statOf } from "./live-stats.js";

const TICK_NS = BigInt(TICK_MS) * 1_000_000n;

/**
 * Detects directories that another program may have renamed since `timeMs`. A rename leaves the ctimes of the files
 * inside unchanged, so they would wrongly seem to have been at their present paths all along.
 *
 * A rename has two signs: it updates the directory's ctime but not its mtime, and it updates the new parent's mtime.
 */
export class MovedDirectories {
  private readonly stats = new LRUCache<string, Promise<Stat | undefined>>(entriesAtMost(DIRECTORIES_MAX));

  constructor(
    private readonly volume: Pick<Volume, "peek">,
    private readonly timeMs: number,
  ) {}

  /** The directory above `path` that may have moved; undefined for none. */
  async above(path: FilePath): Promise<FilePath | undefined> {
    for (let at = parentOf(path) as FilePath; at !== ""; at = parentOf(at) as FilePath) {
      const stat = await this.statOf(at);
      if (!stat || stat.ctimeNs === stat.mtimeNs || Number(stat.ctimeNs / 1_000_000n) <= this.timeMs) continue;
      const parent = await this.statOf(parentOf(at));
      if (!parent || parent.mtimeNs + TICK_NS >= stat.ctimeNs) return at;
    }
    return undefined;
  }

  private statOf(path: string): Promise<Stat | undefined> {
    const stat = this.stats.get(path) ?? statOf(this.volume, (path || ".") as FilePath);
    this.stats.set(path, stat);
    return stat;
  }
}
